// The dialog that creates or edits a key. A save is conditional on the revision that the user has seen.
import { ApiError, describeFailedWrite, forgetWrite, get, put } from './api.js';
import { fromArray, fromEscaped, fromText, runsOf, toEscaped, toText } from './bytes.js';
import { showLoss, writeFrom } from './dialogs.js';
import { $, show } from './dom.js';
import { patienceMs } from './follow.js';
import { expiry, size } from './format.js';
import { isMasked, unlessSecret } from './secrets.js';
import { showAffectedServices } from './services.js';
import { mayWrite } from './session.js';
import { isDocument, isJson, render } from './viewer.js';

// A text area with more than this lags at each keystroke.
const editLimit = 256 * 1024;
const valueLimit = 16 * 1024 * 1024;

/** The record that the edit began with. Null for a new key. */
let original = null;

/** The record that a concurrent change has left. */
let conflicting = null;

/** The value while the text area does not hold it: the content of a file, or a value that is too large. */
let opaque = null;

/** A text area turns every line ending into LF. This is what each LF stands for. */
let lineEnding = '\n';
let isDirty = false;

/** Whether a save may have been applied, although it has failed. */
let isUnsettled = false;

/** Whether the edit waits for a new sign-in. */
let isSuspended = false;
let onSaved = null;

/** The clear text whose save over an encrypted value was refused once. */
let refusedText = null;

const valueOf = usesEscapes => opaque ?? (usesEscapes ? fromEscaped : fromText)($('editor-value').value.replaceAll('\n', lineEnding));

/** Uses escapes if they are wanted, or if the value has bytes that a text area would hide or alter. */
const load = (value, wantsEscapes) => {
  lineEnding = value.includes('\r\n') && !/(?<!\r)\n/.test(value) ? '\r\n' : '\n';
  const lines = value.replaceAll(lineEnding, '\n');
  $('escapes').checked = wantsEscapes || runsOf(lines, '\n\t').some(run => run.escaped);
  $('editor-value').value = $('escapes').checked ? toEscaped(lines, '\n\t') : toText(lines);
};

const setOpaque = (value, note) => {
  opaque = value;
  $('editor-value').hidden = $('escapes-label').hidden = value !== null;
  show($('editor-file'), note);
};

const keyOf = () => original?.key ?? fromEscaped($('editor-key').value);

/** An empty field means the expiry that the edit began with. If another record is replaced, that may not be meant. */
const needsExpiry = base => !base?.lease
  && ((base?.expiresAt ?? null) !== (original?.expiresAt ?? null) || Boolean(original?.lease));

/** Shows what a write over `base` does to the expiry, and what it loses. */
const showBase = base => {
  const ending = ({ lease, expiresAt }) => lease ? 'with its lease' : expiry(expiresAt);
  const durations = 'a duration such as 30s or 12h, or never.';
  const expiries = [
    original && `Expiry when you began: ${ending(original)}.`,
    base && base.value !== null && `Expiry of the stored record: ${ending(base)}.`,
  ];
  $('expiry').hidden = Boolean(base?.lease);
  $('ttl').placeholder = needsExpiry(base) ? 'required' : base?.expiresAt ? 'unchanged' : 'never';
  show($('editor-note'), base?.lease ? 'The record stays attached to its lease.'
    : needsExpiry(base) ? `${expiries.filter(Boolean).join(' ')} Enter ${durations}`
    : base?.expiresAt ? `The record expires at ${expiry(base.expiresAt)}. To change that, enter ${durations}`
    : `Enter ${durations}`);
  showLoss('editor', base);
};

const showProblem = problem => {
  show($('editor-problem'), problem);
  if (problem) $(conflicting ? 'conflict' : 'editor-problem').scrollIntoView({ block: 'nearest' });
};

/** `current` is null if there is no conflict. */
const setConflict = (current, problem) => {
  conflicting = current;
  const value = current?.value ?? null;
  $('conflict').hidden = !current;
  $('conflict-value').replaceChildren(...value === null ? [] : unlessSecret(current.key, [value], () => render(value)));
  show($('overwrite'), value === null ? 'Create it again with mine' : 'Replace this value with mine');
  showBase(current ?? original);
  showProblem(problem);
};

const setMasked = masked => {
  $('editor-value').classList.toggle('masked', masked);
  $('unmask').hidden = !masked;
};

const open = (record, key, saved) => {
  [original, onSaved, isDirty, isUnsettled, isSuspended] = [record, saved, false, false, false];
  refusedText = null;
  forgetWrite();
  const value = record?.value ?? '';
  const isLarge = value.length > (toText(value.slice(0, editLimit)) === null ? editLimit / 16 : editLimit);
  show($('editor-title'), record ? 'Edit key' : 'New key');
  $('editor-key').value = toEscaped(key);
  $('editor-key').readOnly = Boolean(record);
  load(isLarge ? '' : value, false);
  setMasked(Boolean(record) && !isLarge && isMasked(key, [value]));
  setOpaque(isLarge ? value : null, isLarge ? `A value of ${size(value.length)} is too large to edit here. Download it, and use the changed file.` : '');
  $('ttl').value = '';
  setConflict(null, '');
  showAffectedServices($('editor-services'), 'A save', key ? [key] : []);
  $('editor').showModal();
  $(record ? 'editor-value' : 'editor-key').focus();
  $('editor-value').setSelectionRange(0, 0);
  $('editor-value').scrollTop = 0;
};

export const editKey = record => open(record, record.key, null);

export const createKey = (prefix, saved) => open(null, prefix, saved);

/** Makes way for the sign-in form, and keeps the user's text. */
export const suspendEdit = () => {
  isSuspended ||= $('editor').open && isDirty;
  $('editor').close();
  $('suspended').hidden = !isSuspended;
};

/** A token that may not write the key does not get to see the edit. */
export const resumeEdit = () => {
  if (!isSuspended || !mayWrite(keyOf())) return;
  isSuspended = false;
  show($('editor-problem'), 'Your edit is not saved yet.');
  $('editor').showModal();
};

/** A capital M stays, and is refused, because it may stand for months. */
const ttlOf = () => $('ttl').value.trim().replace(/[a-z]+/gi, word => word === 'M' ? word : word.toLowerCase());

/** A put replaces the expiry and the lease, so those of the record are sent again. */
const lifetimeOf = ({ lease, expiresAt }, ttl) =>
  lease ? { lease } : ttl === '' ? { expires_at: expiresAt } : ttl === 'never' ? {} : { ttl: fromText(ttl) };

const showConflict = current => setConflict(current,
  current.value === null ? 'Not saved: the key was deleted, or has expired, since you opened it.'
  : `Not saved: the key ${original ? 'has changed since you opened it' : 'exists already'}. Its value is now:`);

const breaksJson = (before, value) => before !== null && isDocument(before, valueLimit) && !isJson(value, valueLimit);

const isEncrypted = value => /^\s*["']?(age-encryption\.org\/|-----BEGIN (AGE ENCRYPTED FILE|PGP MESSAGE)-)/
  .test(value?.slice(0, 200) ?? '');

/** A write without a change would still wake the key's watchers, and end a lock. So this only tests its condition. */
const requireUnchanged = async ({ key, tag }) => {
  if ((await get(key, { limitMs: patienceMs })).tag !== tag) throw new ApiError(412, 'The key has changed.');
};

const save = async base => {
  if ($('save').disabled) return;
  const [value, ttl] = [valueOf($('escapes').checked), ttlOf()];
  if (base === conflicting && needsExpiry(base) && ttl === '') {
    $('ttl').focus();
    return showProblem('Not saved: enter a time to live, or never.');
  }
  if (isEncrypted(base.value) && value !== '' && !isEncrypted(value) && refusedText !== value) {
    refusedText = value;
    return showProblem('Not saved: the stored value is encrypted, but yours is not. '
      + 'Encrypt it, too, or repeat the save to store it as clear text.');
  }
  const isSame = value === base.value && ttl === '' && !isUnsettled;
  const question = 'The value was valid JSON, and your text is not. Save it anyway?';
  if (breaksJson(base.value, value) && !confirm(question)) return;
  try {
    const write = () => isSame ? requireUnchanged(base) : put(base, value, lifetimeOf(base, ttl));
    if (await writeFrom('editor', isSame ? { value: null } : base, write)) onSaved?.(base.key);
    else showProblem('Not saved yet: read the warning, and repeat the save if you accept it.');
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    isUnsettled ||= error.isUnsettled;
    if (error.status !== 412) return showProblem(describeFailedWrite(error));
    await get(base.key, { limitMs: patienceMs }).then(showConflict, ({ message }) =>
      setConflict(null, `Not saved: the key has changed, and its new value cannot be read. ${message}`));
  }
};

const mayDiscard = () => !isDirty || confirm('Discard your changes?');

$('editor-form').addEventListener('submit', event => {
  event.preventDefault();
  if (original || !/(^|\/)\s*$/.test($('editor-key').value)) return save(original ?? { key: keyOf(), value: null });
  $('editor-key').focus();
  showProblem('Not saved: the key needs a name. If it should really end with a slash, type that as \\x2f.');
});
$('editor-form').addEventListener('input', () => { isDirty = true; });
$('editor-form').addEventListener('keydown', event => {
  if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  $('editor-form').requestSubmit();
});
$('editor-key').addEventListener('input', () => setConflict(null, ''));
$('editor-key').addEventListener('change', () => showAffectedServices($('editor-services'), 'A save', [keyOf()]));
$('unmask').addEventListener('click', () => {
  setMasked(false);
  $('editor-value').focus();
});
$('overwrite').addEventListener('click', () => save(conflicting));
$('cancel').addEventListener('click', () => mayDiscard() && $('editor').close());
$('editor').addEventListener('cancel', event => event.target !== $('editor') || mayDiscard() || event.preventDefault());
addEventListener('beforeunload', event => ($('editor').open || isSuspended) && isDirty && event.preventDefault());

$('escapes').addEventListener('change', () => {
  const wanted = $('escapes').checked;
  load(valueOf(!wanted), wanted);
  showProblem($('escapes').checked === wanted ? '' : 'The value has bytes that only escapes can show.');
});

$('choose').addEventListener('click', () => $('file').click());
$('file').addEventListener('change', async () => {
  const [file] = $('file').files;
  $('file').value = '';
  if (!file) return;
  if (file.size > valueLimit) return showProblem(`${file.name} is too large: a value has at most ${size(valueLimit)}.`);

  // A save meanwhile would store the earlier value.
  $('save').disabled = true;
  try {
    setOpaque(fromArray(new Uint8Array(await file.arrayBuffer())), `The value is the content of ${file.name} (${size(file.size)}).`);
    setMasked(false);
    if (!conflicting) showProblem('');
  } catch {
    showProblem(`${file.name} cannot be read.`);
  } finally {
    $('save').disabled = false;
  }
});
