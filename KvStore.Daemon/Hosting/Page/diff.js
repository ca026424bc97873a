// Shows how two records of a key differ: in the lines of their values, and in their expiry.
import { listedBytes } from './api.js';
import { fromText, toText } from './bytes.js';
import { make } from './dom.js';
import { expiry, size } from './format.js';
import { unlessSecret } from './secrets.js';
import { indent, isDocument, render, visible } from './viewer.js';

// Beyond so many pairs of lines, the differing parts appear as two blocks.
const pairLimit = 1_000_000;
const lineLimit = 500;
const contextLines = 2;

const linesOf = bytes => bytes === '' ? [] : bytes.replace(/\n$/, '').split('\n');

/** Returns each line with its sign, by the longest common subsequence. */
const compare = (old, fresh) => {
  const signed = (sign, lines) => lines.map(line => [sign, line]);
  let [start, end] = [0, 0];
  while (start < old.length && old[start] === fresh[start]) start++;
  while (end < Math.min(old.length, fresh.length) - start && old.at(-1 - end) === fresh.at(-1 - end)) end++;
  const [a, b] = [old.slice(start, old.length - end), fresh.slice(start, fresh.length - end)];
  const middle = [];
  let [i, j] = [0, 0];
  if (a.length * b.length <= pairLimit) {
    const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
    for (let x = a.length - 1; x >= 0; x--) {
      for (let y = b.length - 1; y >= 0; y--) common[x][y] = a[x] === b[y] ? common[x + 1][y + 1] + 1 : Math.max(common[x + 1][y], common[x][y + 1]);
    }
    while (i < a.length && j < b.length) {
      if (a[i] === b[j]) middle.push([' ', a[i++], j++]);
      else middle.push(common[i + 1][j] >= common[i][j + 1] ? ['-', a[i++]] : ['+', b[j++]]);
    }
  }
  return [signed(' ', old.slice(0, start)), middle, signed('-', a.slice(i)), signed('+', b.slice(j)), signed(' ', old.slice(old.length - end))].flat();
};

const note = text => make('p', { class: 'faint' }, text);

/** JSON on one line would differ as a whole. If only its white space has changed, indents would hide that. */
const comparable = (...values) => {
  const areDocuments = values.every(bytes => bytes === '' || isDocument(bytes, listedBytes));
  if (!areDocuments || !values.some(bytes => linesOf(bytes).length === 1)) return values;
  const [old, fresh] = values.map(bytes => bytes && fromText(indent(bytes).join('')));
  return old === fresh ? values : [old, fresh];
};

const renderDiff = (old, fresh) => {
  if ([old, fresh].some(bytes => toText(bytes) === null || bytes.includes('\0'))) {
    return [note(`A binary value: ${size(old.length)} before, ${size(fresh.length)} after.`)];
  }
  const lines = compare(...comparable(old, fresh).map(linesOf));
  const isNear = index => lines.slice(Math.max(0, index - contextLines), index + contextLines + 1).some(([sign]) => sign !== ' ');
  const shown = lines.flatMap((line, index) => isNear(index) ? [line] : index > 0 && isNear(index - 1) ? [[' ', null]] : []);
  const rows = shown.slice(0, lineLimit).map(([sign, line]) =>
    make('span', { class: { '-': 'removed', '+': 'added' }[sign] ?? 'faint' }, `${sign} `, ...line === null ? ['…'] : visible(line, '\t'), '\n'));
  const endsDiffer = old !== '' && fresh !== '' && old.endsWith('\n') !== fresh.endsWith('\n');
  return [
    ...rows.length > 0 ? [make('pre', { class: 'diff' }, ...rows)] : [],
    ...shown.length > lineLimit ? [note(`These are the first ${lineLimit} lines.`)] : [],
    ...endsDiffer ? [note(fresh.endsWith('\n') ? 'A final line feed is added.' : 'The final line feed is removed.')] : [],
  ];
};

const describe = ({ bytes }) => bytes === 0 ? 'an empty value' : bytes ? `a value of ${size(bytes)}` : 'a large value';

/**
 * The nodes that show the step from one value to another. Each is null for an absent key, and otherwise has its size
 * in `bytes`, and its `value` if that is known.
 */
export const renderValues = (key, before, after) => {
  const [old, fresh] = [before, after].map(side => side ? side.value : '');
  if (before && after && old !== null && old === fresh) return [note('The value is the same.')];
  if (old !== fresh && [old, fresh].every(value => value !== null && value.length <= listedBytes)) {
    return unlessSecret(key, [old, fresh], () => renderDiff(old, fresh));
  }
  const [from, to] = [before, after].map(side => side ? describe(side) : 'no record');
  const isShown = fresh && fresh.length <= listedBytes;
  return [note(`Before: ${from}. After: ${to}.`), ...isShown ? unlessSecret(key, [fresh], () => render(fresh)) : []];
};

/** Says when the record `after` a step expires, unless neither it nor the one `before` does. */
export const describeExpiry = (before, after) => {
  if (!after || !(after.expiresAt || before?.expiresAt)) return '';
  const [old, fresh] = [before, after].map(side => side?.expiresAt ? Date.parse(side.expiresAt) : null);
  return `Expiry: ${expiry(fresh)}${!before ? '' : old === fresh ? ', as before' : `, instead of ${expiry(old)}`}.`;
};
