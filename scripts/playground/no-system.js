// commander imports these parts of Node. The playground gives it its arguments and its output, so it needs next to nothing of them.
export const stripVTControlCharacters = (text) => text;
export default { stdout: {}, stderr: {}, env: {}, versions: {} };
