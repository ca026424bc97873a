// The dialog that creates or edits a key. A save is conditional on the revision that the user has seen.
import { describeFailedWrite, get, put } from './api.js';
import { fromArray, fromEscaped, fromText, runsOf, toEscaped, toText } from './bytes.js';
import { $, show } from './dom.js';
import { moment, size } from './format.js';
import { showAffectedServices } from './services.js';
import { lossOf } from './undo.js';
import { isJson, render } from './viewer.js';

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
let onSaved = null;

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

const showProblem = (problem, current = null) => {
  conflicting = current;
  show($('editor-problem'), problem);
  $('conflict').hidden = !current;
  show($('conflict-value'), ...current && current.value !== null ? render(current.value) : []);
  show($('overwrite'), current?.value === null ? 'Create it again with mine' : 'Replace this value with mine');
  if (problem) $(current ? 'conflict' : 'editor-problem').scrollIntoView({ block: 'nearest' });
};

const open = (record, key, saved) => {
  [original, onSaved, isDirty] = [record, saved, false];
  const value = record?.value ?? '';
  const isLarge = value.length > (toText(value.slice(0, editLimit)) === null ? editLimit / 16 : editLimit);
  show($('editor-title'), record ? 'Edit key' : 'New key');
  $('editor-key').value = toEscaped(key);
  $('editor-key').readOnly = Boolean(record);
  load(isLarge ? '' : value, false);
  setOpaque(isLarge ? value : null, isLarge ? `A value of ${size(value.length)} is too large to edit here. Download it, and use the changed file.` : '');
  $('expiry').hidden = Boolean(record?.lease);
  $('ttl').value = '';
  $('ttl').placeholder = record?.expiresAt ? 'unchanged' : 'never';
  show($('editor-note'), record?.lease ? 'The record stays attached to its lease. If it is a lock, any change makes its holder lose it.'
    : `${record?.expiresAt ? `The record expires at ${moment(record.expiresAt)}. To change that, enter` : 'Enter'} a duration such as 30s or 12h, or never.`);
  showProblem(lossOf(record));
  showAffectedServices(key);
  $('editor').showModal();
  $(record ? 'editor-value' : 'editor-key').focus();
  $('editor-value').setSelectionRange(0, 0);
  $('editor-value').scrollTop = 0;
};

export const editKey = record => open(record, record.key, null);

export const createKey = (prefix, saved) => open(null, prefix, saved);

/** A put replaces the expiry and the lease, so those of the record are sent again. */
const lifetimeOf = base => {
  const ttl = $('ttl').value.trim();
  return { lease: base.lease, ...ttl === '' ? { expires_at: base.expiresAt } : ttl === 'never' ? {} : { ttl: fromText(ttl) } };
};

const showConflict = async key => {
  try {
    const current = await get(key);
    showProblem(
      current.value === null ? 'Not saved: the key was deleted, or has expired, since you opened it.'
      : `Not saved: the key ${original ? 'has changed since you opened it' : 'exists already'}. Its value is now:`, current);
  } catch (error) {
    showProblem(`Not saved: the key has changed, and its new value cannot be read. ${error.message}`);
  }
};

/** A number or a quoted word is rarely meant as JSON, so only objects and arrays are protected. */
const breaksJson = before => /^\s*[{[]/.test(before ?? '') && isJson(before, valueLimit) && !isJson(valueOf($('escapes').checked), valueLimit);

const save = async base => {
  if ($('save').disabled) return;
  if (breaksJson(base.value) && !confirm('The value was valid JSON, and your text is not. Save it anyway?')) return;
  $('save').disabled = true;
  try {
    await put(base, valueOf($('escapes').checked), lifetimeOf(base));
    $('editor').close();
    onSaved?.(base.key);
  } catch (error) {
    if (error.status === 412) await showConflict(base.key);
    else showProblem(describeFailedWrite(error));
  } finally {
    $('save').disabled = false;
  }
};

const mayDiscard = () => !isDirty || confirm('Discard your changes?');

$('editor-form').addEventListener('submit', event => {
  event.preventDefault();

  // A write without a change would still wake the key's watchers, and end a lock.
  if (original && $('ttl').value.trim() === '' && valueOf($('escapes').checked) === original.value) $('editor').close();
  else save(original ?? { key: fromEscaped($('editor-key').value), value: null });
});
$('editor-form').addEventListener('input', () => { isDirty = true; });
$('editor-form').addEventListener('keydown', event => {
  if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  $('editor-form').requestSubmit();
});
$('editor-key').addEventListener('input', () => showProblem(''));
$('editor-key').addEventListener('change', () => showAffectedServices(fromEscaped($('editor-key').value)));
$('overwrite').addEventListener('click', () => save(conflicting));
$('cancel').addEventListener('click', () => mayDiscard() && $('editor').close());
$('editor').addEventListener('cancel', event => event.target !== $('editor') || mayDiscard() || event.preventDefault());
addEventListener('beforeunload', event => $('editor').open && isDirty && event.preventDefault());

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
  try {
    setOpaque(fromArray(new Uint8Array(await file.arrayBuffer())), `The value is the content of ${file.name} (${size(file.size)}).`);
    showProblem('');
  } catch {
    showProblem(`${file.name} cannot be read.`);
  }
});
