// Converts between bytes and text without loss. Keys and values are byte strings here: each character is one byte, from 0 to 255.
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

// Characters that are invisible, or reorder the text around them.
const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/u;
const emoji = /[\p{Extended_Pictographic}\p{Emoji_Modifier}]/u;

// The scripts whose spelling needs the joiners U+200C and U+200D.
const joiningScripts = 'Arab Syrc Nkoo Mong Deva Beng Guru Gujr Orya Taml Telu Knda Mlym Sinh Mymr Khmr'.split(' ');
const joining = new RegExp(`[[\\p{L}\\p{M}]&&[${joiningScripts.map(name => `\\p{scx=${name}}`).join('')}]]`, 'v');

// A flag with tags, a run of printable ASCII, a valid UTF-8 sequence (RFC 3629, section 4), or any other byte.
const unit = new RegExp([
  '\xf0\x9f\x8f\xb4(?:\xf3\xa0\x81[\xa1-\xba]){5}\xf3\xa0\x81\xbf',
  '[ -~]+', '[\xc2-\xdf][\x80-\xbf]', '(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]',
  '(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}', '[^]',
].join('|'), 'g');

export const hexOf = byte => byte.charCodeAt(0).toString(16).padStart(2, '0');

export const escapesOf = bytes => bytes.replace(/[^]/g, byte => `\\x${hexOf(byte)}`);

export const toArray = bytes => {
  const array = new Uint8Array(bytes.length);
  for (let index = 0; index < array.length; index++) array[index] = bytes.charCodeAt(index);
  return array;
};

export const fromArray = array => {
  let bytes = '';
  for (let start = 0; start < array.length; start += 8192) bytes += String.fromCharCode.apply(null, array.subarray(start, start + 8192));
  return bytes;
};

export const fromText = text => fromArray(encoder.encode(text));

/** Null if the bytes are not UTF-8. */
export const toText = bytes => {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return null;
  }
};

/** Reads a field of the type `bytes` of a JSON document. */
export const fromField = field => 'utf8' in field ? fromText(field.utf8) : atob(field.base64);

export const toUrl = bytes => bytes.replace(/[^\w.~-]/g, byte => `%${hexOf(byte).toUpperCase()}`);

const decode = (text, escape) =>
  text.split(escape).map((part, index) => index % 2 ? String.fromCharCode(parseInt(part, 16)) : fromText(part)).join('');

export const fromUrl = text => decode(text, /%([0-9a-f]{2})/i);

/** Whether a hidden character shapes the text before it, as in an emoji, a Persian word or a Japanese name. */
const isSpelling = (texts, index) => {
  const [before, text, after] = [-1, 0, 1].map(offset => texts[index + offset] ?? '');
  if (/^[\ufe0e\ufe0f]$/.test(text)) return emoji.test(before) || after === '\u20e3';
  if (/^\p{Variation_Selector}$/u.test(text)) return /[\p{sc=Han}\p{sc=Mong}]/u.test(before) && !hidden.test(before);
  if (text !== '\u200c' && text !== '\u200d') return /^\p{RGI_Emoji_Tag_Sequence}$/v.test(text);
  const joined = before === '\ufe0f' ? texts[index - 2] ?? '' : before;
  return joining.test(before) || (text === '\u200d' && emoji.test(joined) && emoji.test(after));
};

/**
 * Splits bytes into runs of readable text, and runs of \xNN for hidden characters and invalid UTF-8.
 * `kept` lists the control characters that count as readable.
 */
export const runsOf = (bytes, kept = '') => {
  const runs = [];
  const parts = bytes.match(unit) ?? [];
  const texts = parts.map(part => part < '\x80' ? part : part.length > 1 ? decodeURIComponent(toUrl(part)) : null);
  for (const [index, part] of parts.entries()) {
    const text = texts[index];
    const escaped = text === null || (hidden.test(text) && !kept.includes(text) && !isSpelling(texts, index));
    if (runs.at(-1)?.escaped !== escaped) runs.push({ escaped, text: '' });
    runs.at(-1).text += escaped ? escapesOf(part) : text;
  }
  return runs;
};

/** Text for an input field. \xNN is the only escape, so a backslash needs one only where it would begin one. */
export const toEscaped = (bytes, kept) =>
  runsOf(bytes, kept).map(({ escaped, text }) => escaped ? text : text.replace(/\\(?=x[0-9a-fA-F]{2})/g, '\\x5c')).join('');

export const fromEscaped = text => decode(text, /\\x([0-9a-fA-F]{2})/);
