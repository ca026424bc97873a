// The open key: its value, its metadata, and the buttons that change it.
import { get, leases, remove } from './api.js';
import { fromField, toArray, toText } from './bytes.js';
import { askToConfirm } from './dialogs.js';
import { $, make, show } from './dom.js';
import { editKey } from './editor.js';
import { follow } from './follow.js';
import { count, duration, moment, size } from './format.js';
import { showHistory } from './history.js';
import { folderOf } from './route.js';
import { isMasked, maskAgain, unlessSecret } from './secrets.js';
import { allows, mayWrite, session } from './session.js';
import { narrowScreen, render, viewNames, viewsOf, visible } from './viewer.js';

let key = null;
let record = null;

/** The document of the record's lease, once it has been found. */
let lease = null;
let chosenView = null;
let following = null;

/** The revision whose history is being followed. */
let historyTag = null;

const data = (...nodes) => make('span', { class: 'data' }, ...nodes);

const leaseFacts = () => {
  if (!record.lease) return [];
  if (lease?.lease !== record.lease) return [['Lease', data(record.lease)]];
  const name = fromField(lease.key);
  const holder = lease.value && fromField(lease.value);
  return [
    ['Lease', data(record.lease), ` (time to live ${duration(lease.ttl_ms * 1000)})`],
    ...name === key ? [] : [['Lease name', data(...visible(name))]],
    ...lease.value && !isMasked(name, [holder]) ? [['Holder', data(...visible(holder))]] : [],
    ...lease.value ? [['Fencing token', data(lease.fence)]] : [],
  ];
};

const drawFacts = () => {
  const revision = record.tag.slice(1, -1);
  const modifiedMs = revision.match(/@(\d+)/)?.[1];
  const { length } = record.value;
  const facts = [
    ['Revision', data(revision)],
    ...modifiedMs ? [['Modified', moment(Number(modifiedMs))]] : [],
    ['Size', length < 1024 ? size(length) : `${size(length)} (${count(length)} bytes)`],
    ['Expires', record.expiresAt ? moment(record.expiresAt) : record.lease ? 'with its lease' : 'never'],
    ...leaseFacts(),
  ];
  show($('facts'), ...facts.flatMap(([name, ...nodes]) => [make('dt', {}, name), make('dd', {}, ...nodes)]));
};

/** A record has only the ID of its lease, and the API lists leases by name. That name is most often the key, or is near it. */
const findLease = async (id, signal) => {
  const widest = session.identity.prefixes.find(prefix => key.startsWith(prefix)) ?? '';
  for (const prefix of new Set([key, folderOf(key), widest].filter(allows))) {
    const found = (await leases(prefix, signal).catch(() => [])).find(candidate => candidate.lease === id);
    if (signal.aborted || record?.lease !== id) return;
    if (!found) continue;
    lease = found;
    return drawFacts();
  }
};

const viewOf = value => {
  const views = viewsOf(value);
  return views.includes(chosenView) ? chosenView : views[0];
};

const drawValue = () => {
  const [views, view] = [viewsOf(record.value), viewOf(record.value)];
  for (const button of $('views').children) {
    button.disabled = !views.includes(button.value);
    button.ariaPressed = button.value === view;
  }
  show($('value'), ...unlessSecret(key, [record.value], () => render(record.value, viewOf(record.value))));
};

const draw = fresh => {
  // The holder and the fencing token of a lock change with its record.
  const needsLease = fresh.lease && (fresh.lease !== record?.lease || (lease && fromField(lease.key) === key));
  if (fresh.tag !== historyTag) showHistory(fresh);
  historyTag = fresh.tag;
  record = fresh;
  const exists = record.value !== null;
  $('absent').hidden = exists;
  $('present').hidden = !exists;
  $('actions').hidden = !exists || !mayWrite(key);
  if (!exists) return;
  drawFacts();
  drawValue();
  if (needsLease) findLease(record.lease, following.signal);
};

const report = (state, problem, age = '') => {
  $('present').ariaBusy = state === 'loading';
  for (const id of ['present', 'absent']) $(id).classList.toggle('stale', problem !== '');
  show($('record-problem'), problem + age);
};

/** The key is null if none is open. */
export const showRecord = (open, isLive) => {
  if (open !== key || !isLive) {
    following?.abort();
    following = historyTag = null;
    showHistory(null);
  }
  if (open !== key) {
    [key, record, lease, chosenView] = [open, null, null, null];
    maskAgain();
    show($('record-key'), ...visible(key ?? ''));
    for (const id of ['record-problem', 'facts', 'value', 'recorded']) show($(id));
    for (const id of ['absent', 'present', 'actions', 'history']) $(id).hidden = true;

    // On a narrow screen the record replaces the listing, which had the focus.
    if (key !== null && !$('listing').checkVisibility()) $('record-key').focus();
  }
  if (key === null || !isLive || following) return;
  following = new AbortController();
  follow(options => get(open, options), draw, report, following.signal);
};

for (const [view, name] of Object.entries(viewNames)) {
  $('views').appendChild(make('button', { type: 'button', value: view }, name)).addEventListener('click', () => {
    chosenView = view;
    drawValue();
  });
}

narrowScreen.addEventListener('change', () => record?.value && drawValue());

$('download').addEventListener('click', () => {
  const href = URL.createObjectURL(new Blob([toArray(record.value)], { type: 'application/octet-stream' }));
  make('a', { href, download: toText(key.slice(folderOf(key).length)) || 'value' }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
});

$('edit').addEventListener('click', () => editKey(record));

$('delete').addEventListener('click', () => {
  const seen = record;
  show($('deletion-key'), ...visible(key));
  askToConfirm('deletion', seen, 'deleted', () => remove(seen));
});

$('keep').addEventListener('click', () => $('deletion').close());
