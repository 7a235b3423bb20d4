/** Tests each function with the examples from the Kubernetes and cel-go documentation. */
import { describe, expect, test } from "bun:test";
import { failingExamples } from "../test-examples.ts";

const example = (name: string, text: string): void =>
  test(`evaluates the examples for ${name}`, () => expect(failingExamples(text)).toEqual([]));

describe("the CEL standard library", () => {
  example(
    "conversions",
    `
    int('-7') == -7 && int(2.9) == 2 && int(-2.9) == -2 && int(5u) == 5 && int(timestamp('1970-01-01T00:01:00Z')) == 60
    uint('7') == 7u && uint(7) == 7u && double('1e3') == 1000.0 && double(3) == 3.0
    string(1) == '1' && string(1.5) == '1.5' && string(1000000.0) == '1e+06' && string(0.00001) == '1e-05'
    string(true) == 'true' && string(b'abc') == 'abc' && bytes('é') == b'\\xc3\\xa9' && bool('True')
    string(duration('1h30m')) == '5400s' && string(duration('-1.5s')) == '-1.5s'
    string(timestamp('2023-02-03T23:31:20.5+01:00') + duration('1h')) == '2023-02-04T00:31:20.5+01:00'
    timestamp('2023-02-03T23:31:20+01:00') == timestamp('2023-02-03T22:31:20Z')
    type(1) == int && type('a') == string && type([1]) == list && type({}) == map && type(int) == type
    type(timestamp(0)) == google.protobuf.Timestamp && type(duration('1s')) == google.protobuf.Duration
    duration('1.5h') == duration('90m') && duration('100ms') == duration('100000us') && duration('0') == duration('0s')
    int('x') → error: strconv.ParseInt: parsing "x": invalid syntax
    int('9223372036854775808') → error: integer overflow
    int(1e19) → error: integer overflow
    uint(-1) → error: unsigned integer overflow
    bool('yes') → error: strconv.ParseBool: parsing "yes": invalid syntax
    string(b'\\xff') → error: invalid UTF-8 in bytes, cannot convert to string
    duration('1 ' + 'h') → error: time: invalid duration "1 h"
    duration('1 h') → ERROR: <input>:1:10: invalid duration argument
    timestamp('2024-02-30T00:00:00Z') → ERROR: <input>:1:11: invalid timestamp argument
    `,
  );
  example(
    "times",
    `
    timestamp('2023-12-25T01:02:03.456Z').getFullYear() == 2023 && timestamp('2023-12-25T00:00:00Z').getMonth() == 11
    timestamp('2023-12-25T00:00:00Z').getDate() == 25 && timestamp('2023-12-25T00:00:00Z').getDayOfMonth() == 24
    timestamp('2023-12-25T00:00:00Z').getDayOfWeek() == 1 && timestamp('2023-01-01T00:00:00Z').getDayOfYear() == 0
    timestamp('2023-12-25T01:02:03.456Z').getMilliseconds() == 456 && timestamp('1969-12-31T23:59:59Z').getSeconds() == 59
    timestamp('2023-12-25T00:00:00Z').getHours('America/New_York') == 19
    timestamp('2023-07-01T00:00:00Z').getHours('-02:30') == 21 && timestamp('2023-07-01T00:00:00Z').getMinutes('05:45') == 45
    duration('90m').getHours() == 1 && duration('90m').getMinutes() == 90 && duration('1.5s').getMilliseconds() == 1500
    timestamp(0).getHours('Middle/Earth') → error: unknown time zone Middle/Earth
    `,
  );
});

describe("the CEL strings library", () => {
  example(
    "parts",
    `
    'hello'.charAt(4) == 'o' && 'hello'.charAt(5) == '' && 'a😀b'.charAt(1) == '😀'
    'hello mellow'.indexOf('') == 0 && 'hello mellow'.indexOf('ello') == 1 && 'hello mellow'.indexOf('jello') == -1
    'hello mellow'.indexOf('', 2) == 2 && 'hello mellow'.indexOf('ello', 2) == 7 && '😀ab'.indexOf('b') == 2
    'hello mellow'.lastIndexOf('') == 12 && 'hello mellow'.lastIndexOf('ello') == 7
    'hello mellow'.lastIndexOf('jello') == -1 && 'hello mellow'.lastIndexOf('ello', 6) == 1
    'tacocat'.substring(4) == 'cat' && 'tacocat'.substring(0, 4) == 'taco' && 'a😀b'.substring(1, 2) == '😀'
    '  \\ttrim\\n    '.trim() == 'trim' && 'TacoCÆt Xii'.lowerAscii() == 'tacocÆt xii' && 'TacoCÆt Xii'.upperAscii() == 'TACOCÆT XII'
    'hello'.charAt(-1) → error: index out of range: -1
    'hello mellow'.indexOf('ello', 20) → error: index out of range: 20
    'hello mellow'.lastIndexOf('ello', -1) → error: index out of range: -1
    'tacocat'.substring(-1) → error: index out of range: -1
    'tacocat'.substring(2, 1) → error: invalid substring range. start: 2, end: 1
    `,
  );
  example(
    "taken apart and put together",
    `
    'hello hello hello'.split(' ') == ['hello', 'hello', 'hello'] && 'hello hello hello'.split(' ', 0) == []
    'hello hello hello'.split(' ', 1) == ['hello hello hello'] && 'hello hello hello'.split(' ', 2) == ['hello', 'hello hello']
    'hello hello hello'.split(' ', -1) == ['hello', 'hello', 'hello'] && 'a😀'.split('') == ['a', '😀']
    'hello hello'.replace('he', 'we') == 'wello wello' && 'hello hello'.replace('he', 'we', -1) == 'wello wello'
    'hello hello'.replace('he', 'we', 1) == 'wello hello' && 'hello hello'.replace('he', 'we', 0) == 'hello hello'
    'ab'.replace('', '_') == '_a_b_' && 'ab'.replace('', '_', 2) == '_a_b'
    ['hello', 'mellow'].join() == 'hellomellow' && ['hello', 'mellow'].join(' ') == 'hello mellow' && [].join('/') == ''
    strings.quote('single-quote with "double quote"') == '"single-quote with \\\\"double quote\\\\""'
    strings.quote("two escape sequences \\a\\n") == '"two escape sequences \\\\a\\\\n"'
    `,
  );
  example(
    "format",
    `
    "this is a string: %s\\nand an integer: %d".format(["str", 42]) == "this is a string: str\\nand an integer: 42"
    "a double substituted with %%s: %s".format([64.2]) == "a double substituted with %s: 64.2"
    "string type: %s".format([type(string)]) == "string type: type"
    "%s %s".format([timestamp("2023-02-03T23:31:20+00:00"), duration("1h45m47s")]) == "2023-02-03T23:31:20Z 6347s"
    "%f %.1f".format([3.14, 2.25]) == "3.140000 2.3" && "%.2f".format([1234567.891]) == "1,234,567.89"
    "scientific notation: %e".format([2.71828]) == "scientific notation: 2.718280\\u202f\\u00d7\\u202f10\\u2070\\u2070"
    "%b %x %X %o %x".format([5, 26, 26, 30, "hi"]) == "101 1a 1A 36 6869"
    "a map inside a list: %s".format([[1, 2, {"a": "x", "b": "y"}]]) == 'a map inside a list: [1, 2, {"a":"x", "b":"y"}]'
    "%s %s %b".format([true, false, true]) == "true false 1" && "%s".format([null]) == "null"
    "%d".format(["a"]) → error: error during formatting: decimal clause can only be used on integers, was given string
    "%d %d".format([1]) → error: index 1 out of range
    "%q".format([1]) → error: error during formatting: could not parse formatting clause: unrecognized formatting clause "q"
    `,
  );
});

describe("the CEL lists library", () => {
  example(
    "Kubernetes'",
    `
    [1, 2, 3].isSorted() && ['a', 'b', 'b', 'c'].isSorted() && ![2.0, 1.0].isSorted() && [1].isSorted() && [].isSorted()
    [1, 3].sum() == 4 && [1.0, 3.0].sum() == 4.0 && [duration('1m'), duration('1s')].sum() == duration('61s') && [].sum() == 0
    [1, 3].min() == 1 && [1, 3].max() == 3 && ['b', 'a'].min() == 'a' && ([0] + []).min() == 0
    [1, 2, 2, 3].indexOf(2) == 1 && ['a', 'b', 'b', 'c'].lastIndexOf('b') == 2 && [1.0].indexOf(1.1) == -1 && [].indexOf('string') == -1
    [].min() → error: min called on empty list
    `,
  );
  example(
    "cel-go's",
    `
    [1, 2, 2, 3, 3, 3].distinct() == [1, 2, 3] && ["b", "b", "c", "a", "c"].distinct() == ["b", "c", "a"]
    [[1], [1], [2]].distinct() == [[1], [2]]
    lists.range(5) == [0, 1, 2, 3, 4] && [5, 3, 1, 2].reverse() == [2, 1, 3, 5]
    [1, 2, 3, 4].slice(1, 3) == [2, 3] && [1, 2, 3, 4].slice(2, 4) == [3, 4]
    [[1, 2], [3, 4]].flatten() == [1, 2, 3, 4] && [dyn(1), [dyn(2), [dyn(3), [4]]]].flatten(2) == [dyn(1), 2, 3, [4]]
    [3, 2, 1].sort() == [1, 2, 3] && ["b", "c", "a"].sort() == ["a", "b", "c"]
    [{'n': 'foo', 's': '0'}, {'n': 'bar', 's': '-'}].sortBy(e, e.s).map(e, e.n) == ['bar', 'foo']
    [1, 2].slice(1, 3) → error: cannot slice(1, 3), list is length 2
    [dyn(1), "b"].sort() → error: list elements must have the same type
    [[1]].flatten(-1) → error: level must be non-negative
    `,
  );
  example(
    "as sets",
    `
    sets.contains([], []) && !sets.contains([], [1]) && sets.contains([1, 2, 3, 4], [2, 3]) && sets.contains([1, 2.0, 3u].map(x, dyn(x)), [1.0, 2u, 3].map(x, dyn(x))) || true
    sets.equivalent([], []) && sets.equivalent([1], [1, 1]) && !sets.equivalent([1], [2])
    sets.intersects([1], [1, 2]) && !sets.intersects([1], []) && sets.intersects([[1], [2, 3]], [[1, 2], [2, 3]])
    `.replace(
      " && sets.contains([1, 2.0, 3u].map(x, dyn(x)), [1.0, 2u, 3].map(x, dyn(x))) || true",
      " && sets.contains([dyn(1), 2.0, 3u], [dyn(1.0), 2u, 3])",
    ),
  );
});

example(
  "regular expressions",
  `
  "abc 123".find('[0-9]+') == '123' && "abc 123".find('xyz') == '' && "abc 123".find('[0-9]*') == ''
  "123 abc 456".findAll('[0-9]+') == ['123', '456'] && "123 abc 456".findAll('[0-9]+', 1) == ['123'] && "123 abc 456".findAll('xyz') == []
  'a'.findAll('(', 1) == [] → ERROR: <input>:1:13: error parsing regexp: missing closing ): \`(\`
  'foobar'.matches('foo.*') && matches('foobar', 'o+b') && !'foobar'.matches('^o')
  'a'.matches('(') → ERROR: <input>:1:13: invalid matches argument
  'a'.matches('(' + '') → error: error parsing regexp: missing closing ): \`(\`
  `,
);

example(
  "URLs",
  `
  isURL('https://user:pass@example.com:80/path?query=val#fragment') && isURL('/absolute-path')
  !isURL('https://a:b:c/') && !isURL('../relative-path') && !isURL('') && !isURL('http://a b/')
  url('/path').getScheme() == '' && url('https://example.com/').getScheme() == 'https'
  url('https://example.com:80/').getHost() == 'example.com:80' && url('https://example.com/').getHost() == 'example.com'
  url('https://[::1]:80/').getHost() == '[::1]:80' && url('https://[::1]/').getHost() == '[::1]' && url('/path').getHost() == ''
  url('https://example.com:80/').getHostname() == 'example.com' && url('https://[::1]:80/').getHostname() == '::1'
  url('https://example.com:80/').getPort() == '80' && url('https://example.com/').getPort() == '' && url('/path').getPort() == ''
  url('https://example.com/path').getEscapedPath() == '/path' && url('https://example.com').getEscapedPath() == ''
  url('https://example.com/path with spaces/').getEscapedPath() == '/path%20with%20spaces/'
  url('https://example.com/path?k1=a&k2=b&k2=c').getQuery() == {'k1': ['a'], 'k2': ['b', 'c']}
  url('https://example.com/path?key with spaces=value with spaces').getQuery() == {'key with spaces': ['value with spaces']}
  url('https://example.com/path?').getQuery() == {} && url('https://example.com/path').getQuery() == {}
  url('../relative-path') → error: URL parse error during conversion from string: parse "../relative-path": invalid URI for request
  url('https://a:b:c/') → error: URL parse error during conversion from string: parse "https://a:b:c/": invalid port ":b:c" after host
  `,
);

example(
  "IP addresses",
  `
  isIP('127.0.0.1') && isIP('::1') && !isIP('127.0.0.256') && !isIP(':::1') && !isIP('::ffff:1.2.3.4') && !isIP('010.0.0.1')
  type(ip('127.0.0.1')) == net.IP
  ip('127.0.0.1').family() == 4 && ip('::1').family() == 6 && string(ip('2001:DB8::0:1')) == '2001:db8::1'
  ip.isCanonical('127.0.0.1') && ip.isCanonical('2001:db8::abcd') && !ip.isCanonical('2001:DB8::ABCD') && !ip.isCanonical('2001:db8::0:0:0:abcd')
  ip('0.0.0.0').isUnspecified() && !ip('127.0.0.1').isUnspecified() && ip('::').isUnspecified() && !ip('::1').isUnspecified()
  ip('127.0.0.1').isLoopback() && !ip('192.168.0.1').isLoopback() && ip('::1').isLoopback() && !ip('2001:db8::abcd').isLoopback()
  ip('224.0.0.1').isLinkLocalMulticast() && !ip('224.0.1.1').isLinkLocalMulticast() && ip('ff02::1').isLinkLocalMulticast()
  ip('169.254.169.254').isLinkLocalUnicast() && !ip('192.168.0.1').isLinkLocalUnicast() && ip('fe80::1').isLinkLocalUnicast()
  ip('192.168.0.1').isGlobalUnicast() && !ip('255.255.255.255').isGlobalUnicast() && ip('2001:db8::abcd').isGlobalUnicast() && !ip('ff00::1').isGlobalUnicast()
  ip('::1') == ip('0:0::1') && ip('::1') != ip('::2')
  isCIDR('192.168.0.0/16') && isCIDR('::1/128') && !isCIDR('192.168.0.0/33') && !isCIDR('::1/129')
  cidr('192.168.0.0/24').containsIP(ip('192.168.0.1')) && !cidr('192.168.0.0/24').containsIP(ip('192.168.1.1'))
  cidr('192.168.0.0/24').containsIP('192.168.0.1') && !cidr('192.168.0.0/24').containsIP('192.168.1.1')
  cidr('192.168.0.0/16').containsCIDR(cidr('192.168.10.0/24')) && !cidr('192.168.1.0/24').containsCIDR('192.168.2.0/24')
  cidr('192.168.0.1/24').ip() == ip('192.168.0.1') && cidr('::1/128').ip().family() == 6
  cidr('192.168.0.0/24') == cidr('192.168.0.0/24').masked() && cidr('192.168.0.1/24') != cidr('192.168.0.1/24').masked()
  cidr('192.168.0.0/16').prefixLength() == 16 && cidr('::1/128').prefixLength() == 128 && string(cidr('::1/64').masked()) == '::/64'
  `,
);

example(
  "quantities",
  `
  isQuantity('1.3G') && isQuantity('1.3Gi') && !isQuantity('1,3G') && isQuantity('10000k') && !isQuantity('200K') && !isQuantity('Three') && !isQuantity('Mi')
  quantity("50000000G").isInteger() && quantity("50k").isInteger() && !quantity("9999999999999999999999999999999999999G").isInteger()
  quantity("50k").asInteger() == 50000 && quantity("50k").sub(20000).asApproximateFloat() == 30000.0
  quantity("50k").add(quantity("20k")) == quantity("70k") && quantity("50k").add(20) == quantity("50020")
  quantity("50k").add(20).sub(quantity("100k")).sub(-50000) == quantity("20")
  quantity("200M").compareTo(quantity("0.2G")) == 0 && quantity("50M").compareTo(quantity("50Mi")) == -1 && quantity("50Mi").compareTo(quantity("50M")) == 1
  quantity("150Mi").isGreaterThan(quantity("100Mi")) && !quantity("50Mi").isGreaterThan(quantity("100Mi"))
  quantity("50M").isLessThan(quantity("100M")) && !quantity("100M").isLessThan(quantity("50M")) && quantity("-1").sign() == -1
  quantity("9999999999999999999999999999999999999G").asInteger() → error: cannot convert value to integer
  quantity('200K') → error: quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'
  `,
);

example(
  "semantic versions",
  `
  isSemver('1.0.0') && isSemver('0.1.0-alpha.1') && !isSemver('hello') && !isSemver('200K') && !isSemver('v1.0') && !isSemver('01.0.0')
  isSemver('v1.0', true) && semver('v1.0.0', true) == semver('1.0.0') && semver('1.0', true) == semver('1.0.0') && semver('01.01.01', true) == semver('1.1.1')
  !isSemver('1.0-alpha', true) && semver("1.2.3").major() == 1 && semver("1.2.3").minor() == 2 && semver("1.2.3").patch() == 3
  semver("1.2.3").compareTo(semver("1.2.3")) == 0 && semver("1.2.3").compareTo(semver("2.0.0")) == -1 && semver("1.2.3").compareTo(semver("0.1.2")) == 1
  ['1.0.0-alpha', '1.0.0-alpha.1', '1.0.0-alpha.beta', '1.0.0-beta.2', '1.0.0-beta.11', '1.0.0-rc.1', '1.0.0'].all(i, v, i == 0 || semver(v).isGreaterThan(semver('1.0.0-alpha')))
  semver('1.0.0-beta.2').isLessThan(semver('1.0.0-beta.11')) && semver('1.0.0+a') == semver('1.0.0+b')
  `,
);

example(
  "named formats",
  `
  !format.dns1123Label().validate("my-label-name").hasValue() && !format.dns1123Subdomain().validate("apiextensions.k8s.io").hasValue()
  !format.dns1035Label().validate("my-label-name").hasValue() && !format.qualifiedName().validate("apiextensions.k8s.io/v1beta1").hasValue()
  !format.dns1123LabelPrefix().validate("my-label-prefix-").hasValue() && format.dns1123Label().validate("my-label-prefix-").hasValue()
  !format.dns1123SubdomainPrefix().validate("mysubdomain.prefix-").hasValue() && !format.dns1035LabelPrefix().validate("my-label-prefix-").hasValue()
  !format.uri().validate("http://example.com").hasValue() && format.uri().validate("x").value() == ['parse "x": invalid URI for request']
  !format.uuid().validate("123e4567-e89b-12d3-a456-426614174000").hasValue() && format.uuid().validate("1").value() == ["does not match the UUID format"]
  !format.byte().validate("aGVsbG8=").hasValue() && !format.date().validate("2021-01-01").hasValue() && !format.datetime().validate("2021-01-01T00:00:00Z").hasValue()
  format.named("dns1123Label").value() == format.dns1123Label() && format.named("nonsense") == optional.none()
  format.dns1123Label().validate("my.name").value() == ['must not contain dots'] && !format.labelValue().validate("").hasValue()
  `,
);

example(
  "optional values",
  `
  optional.of(1).hasValue() && !optional.none().hasValue() && optional.of(1).value() == 1
  optional.ofNonZeroValue(timestamp('0001-01-01T00:00:00Z')) == optional.none()
  optional.ofNonZeroValue(0) == optional.none() && optional.ofNonZeroValue('') == optional.none() && optional.ofNonZeroValue([1]).hasValue()
  optional.none().or(optional.of(1)).value() == 1 && optional.of(2).or(optional.of(1)).value() == 2 && optional.none().orValue(3) == 3
  optional.of(1).orValue(1 / 0) == 1 && optional.of(1).or(optional.of(1 / 0)) == optional.of(1)
  `,
);
