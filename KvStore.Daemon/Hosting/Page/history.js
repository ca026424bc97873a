// The changes of the open key, each with its diff, and the dialog that restores one.
import { ApiError, describeFailedWrite, history, put } from './api.js';
import { undoLastChange } from './changes.js';
import { renderDiff } from './diff.js';
import { $, make, show } from './dom.js';
import { moment, size } from './format.js';
import { unlessSecret } from './secrets.js';
import { mayWrite } from './session.js';
import { render, visible, visibleText } from './viewer.js';

const verbs = { put: 'Changed', delete: 'Deleted', purge: 'History purged' };

let loading = null;

/** The record that the user saw when the dialog opened, and the change whose value it gets. */
let toRestore = null;

const isLiveAt = (change, time) => change.found && !(change.expires_at && Date.parse(change.expires_at) <= time);

const detailsOf = (change, before) => {
  if (change.change === 'baseline' && !change.found) return [make('p', { class: 'faint' }, 'The key had no record.')];
  if (change.found && change.value === null) return [make('p', { class: 'faint' }, `A value of ${size(change.value_bytes)} was not kept in the history.`)];
  const isFirst = !before && change.change !== 'baseline' && change.complete_since < change.time;
  const old = isFirst || (before && !isLiveAt(before, Date.parse(change.time))) ? '' : before?.value;
  return typeof old === 'string' ? renderDiff(old, change.value ?? '') : change.found ? render(change.value) : [];
};

const askToRestore = (record, change) => {
  toRestore = { record, change };
  show($('restoration-key'), ...visible(record.key));
  show($('restoration-diff'), ...unlessSecret(record.key, () => renderDiff(record.value ?? '', change.value)));
  show($('restoration-problem'));
  $('confirm-restoration').disabled = false;
  $('restoration').showModal();
};

const buttonOf = (label, record, ask) => {
  if (!mayWrite(record.key) || record.lease) return '';
  const button = make('button', { type: 'button', class: label.toLowerCase() }, label);
  button.addEventListener('click', event => {
    event.preventDefault();
    ask();
  });
  return button;
};

const rowOf = (record, change, before, isOpen) => {
  const isCurrent = record.tag === `"${change.revision}"`;
  const mayUndo = isOpen && (isCurrent || (change.change === 'delete' && record.value === null)) && ['put', 'delete'].includes(change.change);
  const mayRestore = change.value !== null && isLiveAt(change, Date.now());
  const what = change.change !== 'baseline' ? `${verbs[change.change]} by` : change.only_manual ? 'Changed by' : 'Written';
  const row = make('details', {}, make(
    'summary', {},
    make('span', { class: 'when' }, moment(change.time)),
    make('span', { class: 'what' }, ...visibleText(`${what} ${change.by}${change.message ? ` (${change.message})` : ''}`)),
    isCurrent ? make('small', { class: 'tag' }, 'current') : mayRestore ? buttonOf('Restore', record, () => askToRestore(record, change)) : '',
    mayUndo ? buttonOf('Undo', record, () => undoLastChange(record.key)) : ''));

  // A thousand diffs would take seconds, so each is made when it is opened.
  // An open row gets its diff now, because the toggle event comes later, and would move the buttons below.
  const fill = () => row.append(make('div', {}, ...unlessSecret(record.key, () => detailsOf(change, before))));
  if (isOpen) fill();
  else row.addEventListener('toggle', fill, { once: true });
  row.open = isOpen;
  return row;
};

/** Call it whenever the record has changed. It is null while there is none to show. */
export const showHistory = async record => {
  loading?.abort();
  if (!record) {
    $('history').hidden = true;
    return show($('recorded'));
  }
  const { signal } = loading = new AbortController();
  try {
    const changes = await history(record.key, signal);
    $('history').hidden = !changes;
    $('recorded').replaceChildren(...(changes ?? []).map((change, index) => rowOf(record, change, changes[index + 1], index === 0)));
    const gaps = changes?.[0]?.only_manual ? ' Changes by programs are not recorded.' : '';
    const since = changes?.[0]?.complete_since;
    const reach = Date.parse(since) > 0 ? `Changes before ${moment(since)} may be missing.` : 'The history reaches back to the bootstrap.';
    show($('history-note'), changes?.length ? `${reach}${gaps}` : 'No change is recorded.');
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    $('history').hidden = false;
    show($('recorded'));
    show($('history-note'), `The history cannot be read. ${error.message}`);
  }
};

$('cancel-restoration').addEventListener('click', () => $('restoration').close());

$('confirm-restoration').addEventListener('click', async () => {
  $('confirm-restoration').disabled = true;

  // To write an expired record would delete the present one.
  const { record, change } = toRestore;
  if (!isLiveAt(change, Date.now())) return show($('restoration-problem'), 'That record has expired meanwhile, so nothing was restored.');
  try {
    await put(record, change.value, { expires_at: change.expires_at });
    $('restoration').close();
    $('record-key').focus();
  } catch (error) {
    const isConflict = error.status === 412;
    show($('restoration-problem'), isConflict ? 'The key has changed meanwhile, so nothing was restored. Cancel to see it.' : describeFailedWrite(error));
    $('confirm-restoration').disabled = isConflict;
  }
});
