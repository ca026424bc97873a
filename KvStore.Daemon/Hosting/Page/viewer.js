// Shows bytes as text, JSON or hex.
import { escapesOf, fromText, hexOf, runsOf, toText } from './bytes.js';
import { make } from './dom.js';
import { size } from './format.js';

// A browser needs seconds to lay out megabytes of text or 100,000 elements, and a value may have 16 MiB.
const textLimit = 128 * 1024;
const hexLimit = 16 * 1024;
const elementLimit = 4000;
const depthLimit = 20;

const oddSpace = /((?! )\p{Zs})/u;

/** Nodes in which hidden characters and invalid UTF-8 are marked escapes. `kept` is as in `runsOf`. */
export const visible = (bytes, kept) => {
  const runs = runsOf(bytes, kept).flatMap(run =>
    run.text.split(oddSpace).map((text, index) => ({ ...run, text, isSpace: index % 2 })).filter(part => part.text));

  // Two names that differ only in the kind of a space must not look alike.
  const nodeOf = ({ escaped, isSpace, text }) => escaped ? make('mark', {}, text)
    : isSpace ? make('span', { class: 'space', title: escapesOf(fromText(text)) }, text) : text;
  const nodes = runs.slice(0, elementLimit).map(nodeOf);
  return runs.length > elementLimit ? [...nodes, runs.slice(elementLimit).map(run => run.text).join('')] : nodes;
};

/** The same for text that a client has chosen, such as the author or the message of a change. */
export const visibleText = text => visible(fromText(text));

/** The beginning of a value, without a partial UTF-8 sequence at its end. */
const headOf = (bytes, limit) => bytes.length <= limit ? bytes : bytes.slice(0, limit).replace(/[\xc2-\xf4][\x80-\xbf]{0,3}$/, '');

export const isJson = (bytes, limit = textLimit) => {
  try {
    const text = bytes.length <= limit && toText(bytes);
    return Boolean(text) && JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
};

/** Whether a value is a JSON object or array. A number or a quoted word is rarely meant as JSON. */
export const isDocument = (bytes, limit) => /^\s*[{[]/.test(bytes) && isJson(bytes, limit);

/** The tokens of JSON, with line breaks and indents. Parsing would round large numbers, and drop repeated names. */
export const indent = bytes => {
  const tokens = toText(bytes).match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g);
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(depth, depthLimit))}`;
  return tokens.map(token => {
    if (token === '{' || token === '[') return depth++, token + newLine();
    if (token === '}' || token === ']') return depth--, newLine() + token;
    if (token === ',') return token + newLine();
    if (token === ':') return ': ';
    return '{['.includes(token[0]) ? token[0] + token.at(-1) : token;
  });
};

const coloured = parts => parts.length > 2 * elementLimit ? visible(fromText(parts.join('')), '\n')
  : parts.map((part, index) => {
    if (/^[{[,:\n]/.test(part)) return part;
    const kind = part[0] !== '"' ? 'literal' : parts[index + 1] === ': ' ? 'name' : 'string';
    return make('span', { class: `json-${kind}` }, ...visible(fromText(part)));
  });

/** While this matches, a hex dump has half as many columns. */
export const narrowScreen = matchMedia('(max-width: 1100px)');

const dumpOf = bytes => {
  const width = narrowScreen.matches ? 8 : 16;
  return bytes.match(new RegExp(`[^]{1,${width}}`, 'g')).map((row, index) =>
    `${(index * width).toString(16).padStart(4, '0')}  ${[...row].map(hexOf).join(' ').padEnd(width * 3)} ${row.replace(/[^ -~]/g, '.')}`).join('\n');
};

export const viewNames = { text: 'Text', json: 'JSON', hex: 'Hex' };

/** The views that can show a value, the most suitable first. */
export const viewsOf = bytes => {
  if (isJson(bytes)) return /^\s*[{[]/.test(bytes) ? ['json', 'text', 'hex'] : ['text', 'json', 'hex'];
  return toText(headOf(bytes, textLimit)) === null ? ['hex', 'text'] : ['text', 'hex'];
};

export const render = (bytes, view = viewsOf(bytes)[0]) => {
  if (bytes === '') return [make('p', { class: 'faint' }, 'The value is empty.')];
  const head = view === 'hex' ? bytes.slice(0, hexLimit) : headOf(bytes, textLimit);
  const content = view === 'hex' ? [dumpOf(head)]
    : view === 'json' ? coloured(indent(head)) : visible(head, '\n\t');
  const note = head.length < bytes.length ? [make('p', { class: 'faint' }, `These are the first ${size(head.length)} of ${size(bytes.length)}.`)] : [];
  return [...note, make('pre', { class: view }, ...content)];
};
