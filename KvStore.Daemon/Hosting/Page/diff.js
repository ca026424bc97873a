// Shows the lines in which two values differ.
import { toText } from './bytes.js';
import { make } from './dom.js';
import { size } from './format.js';
import { visible } from './viewer.js';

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

export const renderDiff = (old, fresh) => {
  if (old === fresh) return [note('The value is the same.')];
  if ([old, fresh].some(bytes => toText(bytes) === null || bytes.includes('\0'))) {
    return [note(`A binary value: ${size(old.length)} before, ${size(fresh.length)} after.`)];
  }
  const lines = compare(linesOf(old), linesOf(fresh));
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
