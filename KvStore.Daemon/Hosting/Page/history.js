// The changes of the open key, each with its diff, and the dialog that restores one.
import { ApiError, history, listedBytes, plan, put, sentence } from './api.js';
import { undoLastChange } from './changes.js';
import { askToConfirm } from './dialogs.js';
import { describeExpiry, renderValues } from './diff.js';
import { $, make, show } from './dom.js';
import { follow } from './follow.js';
import { moment, shortMoment, size } from './format.js';
import { unlessSecret } from './secrets.js';
import { mayWrite } from './session.js';
import { render, visible, visibleText } from './viewer.js';

const verbs = { put: 'Changed', delete: 'Deleted', purge: 'History purged' };

let following = null;
let fetching = null;

const isLiveAt = (change, time) => change.found && !(change.expires_at && Date.parse(change.expires_at) <= time);

/** The record that a change has left, as `renderValues` takes it. */
const sideOf = ({ found, value, value_bytes: bytes, expires_at: expiresAt }) =>
  found ? { value, bytes, expiresAt } : null;

/** The record that a change has replaced. Null if there was none, and undefined if that is unknown. */
const replacedBy = (change, before) => before ? isLiveAt(before, Date.parse(change.time)) ? sideOf(before) : null
  : change.change !== 'baseline' && change.complete_since < change.time ? null : undefined;

/** Only a plan proves that the history still has a large value. */
const mayReturn = (change, largest) => isLiveAt(change, Date.now())
  && (change.value !== null || (change.value_bytes > listedBytes && largest > listedBytes));

const note = text => text ? [make('p', { class: 'faint' }, text)] : [];

const detailsOf = (key, old, fresh) => [
  ...note(describeExpiry(old, fresh)),
  ...!mayWrite(key) ? note('Past values need a token that may write this key.')
  : old || (old === null && fresh) ? renderValues(key, old, fresh)
  : !fresh ? note('The key had no record.')
  : fresh.value === null ? note(`A value of ${size(fresh.bytes)}.`)
  : unlessSecret(key, [fresh.value], () => render(fresh.value)),
];

/** The plan has no step if the key has that record already. */
const fetchValue = async ({ key, value }, { revision }, signal) => {
  const { batches, skipped_keys: [skipped] } = await plan({ key, to: revision }, signal);
  if (skipped) throw new ApiError(400, sentence(skipped.reason));
  if (batches.length > 0) return batches[0][0].value;
  throw new ApiError(400, value === null ? 'That record has expired.' : 'The key has this value already.');
};

const askToRestore = async (record, change) => {
  fetching?.abort();
  const { signal } = fetching = new AbortController();
  const present = record.value === null ? null : { ...record, bytes: record.value.length };
  const wanted = sideOf(change);
  show($('restoration-key'), ...visible(record.key));
  show($('restoration-expiry'), describeExpiry(present, wanted));
  askToConfirm('restoration', record, 'restored', () => {
    // To write an expired record would delete the present one.
    if (isLiveAt(change, Date.now())) return put(record, wanted.value, { expires_at: wanted.expiresAt });
    throw new ApiError(400, 'That record has expired meanwhile, so it cannot be restored.');
  });
  try {
    if (wanted.value === null) {
      $('confirm-restoration').disabled = true;
      show($('restoration-diff'), ...note(`Loading ${size(wanted.bytes)} ...`));
      wanted.value = await fetchValue(record, change, signal);
      $('confirm-restoration').disabled = false;
    }
    $('restoration-diff').replaceChildren(...renderValues(record.key, present, wanted));
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    for (const id of ['diff', 'expiry', 'services']) show($(`restoration-${id}`));
    show($('restoration-problem'), ...visibleText(error.message));
  }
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

const tag = text => text ? make('small', { class: 'tag' }, text) : '';

const expiryTag = (change, old) => tag(!change.found ? ''
  : !change.expires_at ? old?.expiresAt && 'no longer expires'
  : `${isLiveAt(change, Date.now()) ? 'expiry' : 'expired'} ${shortMoment(change.expires_at)}`);

const rowOf = (record, { changes, largest }, index) => {
  const [change, before, isOpen] = [changes[index], changes[index + 1], index === 0];
  const old = replacedBy(change, before);
  const isCurrent = record.tag === `"${change.revision}"`;
  const isLast = isOpen && (change.change === 'put' ? isCurrent : change.change === 'delete' && record.value === null);
  const mayUndo = isLast && (old ? mayReturn(before, largest) : old === null || !before && change.found);
  const what = change.change !== 'baseline' ? `${verbs[change.change]} by` : change.only_manual ? 'Changed by' : 'Written';
  const row = make('details', {}, make(
    'summary', {},
    make('span', { class: 'when' }, moment(change.time)),
    make('span', { class: 'what' },
      ...visibleText(`${what} ${change.by}${change.message ? ` (${change.message})` : ''}`),
      expiryTag(change, old)),
    isCurrent ? tag('current')
    : mayReturn(change, largest) ? buttonOf('Restore', record, () => askToRestore(record, change)) : '',
    mayUndo ? buttonOf('Undo', record, () => undoLastChange(record.key)) : ''));

  // A thousand diffs would take seconds, so each is made when it is opened.
  // An open row gets its diff now, because the toggle event comes later, and would move the buttons below.
  const fill = () => row.append(make('div', {}, ...detailsOf(record.key, old, sideOf(change))));
  if (isOpen) fill();
  else row.addEventListener('toggle', fill, { once: true });
  row.open = isOpen;
  return row;
};

const draw = (record, kept) => {
  const changes = kept?.changes ?? [];
  $('history').hidden = !kept;
  $('recorded').replaceChildren(...changes.map((_, index) => rowOf(record, kept, index)));
  const gaps = changes[0]?.only_manual ? ' Changes by programs are not recorded.' : '';
  const since = changes[0]?.complete_since;
  const reach = Date.parse(since) > 0 ? `Changes before ${moment(since)} may be missing.`
    : 'The history reaches back to the bootstrap.';
  show($('history-note'), changes.length > 0 ? `${reach}${gaps}` : 'No change is recorded.');
};

/** While this stays the same, the rows do, and those that the user has opened stay open. */
const outlineOf = kept =>
  JSON.stringify(kept?.changes.map(change => [change.revision, mayReturn({ ...change, value: null }, kept.largest),
    isLiveAt(change, Date.now())]) ?? null);

/** Call it whenever the record has changed. It is null while there is none to follow. */
export const showHistory = record => {
  following?.abort();
  if (!record) return;
  const { signal } = following = new AbortController();

  // A purge or a limit changes a history without its record. The values are read again only after such a change.
  let outline = null;
  const read = async options => {
    if (outline !== null && outline === outlineOf(await history(record.key, options))) return null;
    return { kept: await history(record.key, { ...options, hasValues: mayWrite(record.key) }) };
  };
  follow(read, ({ kept }) => {
    outline = outlineOf(kept);
    draw(record, kept);
  }, (state, problem) => {
    $('recorded').ariaBusy = state === 'loading';
    if (!problem) return;
    [outline, $('history').hidden] = [null, false];
    show($('recorded'));
    show($('history-note'), `The history cannot be read. ${problem}`);
  }, signal);
};

$('cancel-restoration').addEventListener('click', () => $('restoration').close());
$('restoration').addEventListener('close', () => $('restoration').open || fetching?.abort());
