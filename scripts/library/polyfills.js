// Some browsers lack these parts of the language. They are added only where they are missing.
import "core-js/es/array/from-async.js";
import "core-js/es/async-disposable-stack/index.js";
import "core-js/es/disposable-stack/index.js";
import "core-js/es/iterator/index.js";
import "core-js/es/map/index.js";
import "core-js/es/object/group-by.js";
import "core-js/es/promise/try.js";
import "core-js/es/promise/with-resolvers.js";
import "core-js/es/regexp/escape.js";
import "core-js/es/set/index.js";
import "core-js/es/typed-array/from-base64.js";
import "core-js/es/typed-array/from-hex.js";
import "core-js/es/typed-array/to-base64.js";
import "core-js/es/typed-array/to-hex.js";
import "core-js/es/weak-map/index.js";
