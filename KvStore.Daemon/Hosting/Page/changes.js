// The dialog with the recent changes of a folder, and with the plan of an undo. The node makes the plan.
import { ApiError, commands, describeFailedWrite, forgetWrite, otherChanges, plan, sentence } from './api.js';
import { describeExpiry, renderValues } from './diff.js';
import { $, make, show } from './dom.js';
import { count, moment } from './format.js';
import { showAffectedServices } from './services.js';
import { mayWriteIn, session } from './session.js';
import { progressOf, writePlan } from './undo.js';
import { visible, visibleText } from './viewer.js';

const shownRows = 50;
const shownKeys = 200;
const openDiffs = 30;

/** Changes without an id count as one row if they have one author, and follow each other this closely. */
const groupGapMs = 1000;

let working = null;

/** The plan on the screen, and how far it is written. */
let planned = null;
let progress = null;

const keysText = number => `${count(number)} ${number === 1 ? 'key' : 'keys'}`;

const data = key => make('span', { class: 'data' }, ...visible(key));

const reset = status => {
  working?.abort();
  working = new AbortController();
  show($('folder-status'), status);
  for (const id of ['folder-problem', 'folder-rows']) show($(id));
  showAffectedServices($('folder-services'), 'This', []);
  $('confirm-rollback').hidden = true;
  return working.signal;
};

const reporting = async (signal, work) => {
  try {
    await work();
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    show($('folder-status'));
    show($('folder-problem'), ...visibleText(error.message));
  }
};

const tag = text => make('small', { class: 'tag' }, text);

const skippedRow = (...reason) => make('li', {}, tag('skip'), make('span', { class: 'what' }, ...reason));

const stepRow = (step, index) => {
  const { action, key, value, current, authors, note } = step;
  const bytes = step.current_bytes ?? current?.length;
  const before = action === 'add' ? null : { value: current, bytes, expiresAt: step.current_expires_at };
  const after = action === 'delete' ? null : { value, bytes: value.length, expiresAt: step.expires_at };
  const about = [`changed by ${authors.join(', ')}`, note].filter(Boolean).join('; ');
  const effect = after ? describeExpiry(before, after) : 'The key will be deleted.';
  const details = make('details', { class: 'what' }, make(
    'summary', {}, data(key), ' ', make('small', { class: 'faint' }, ...visibleText(about)),
    effect && make('p', {}, effect)));
  const fill = () => details.append(...renderValues(key, before, after));
  if (index < openDiffs) fill();
  else details.addEventListener('toggle', fill, { once: true });
  details.open = index < openDiffs;
  return make('li', {}, tag(action), details);
};

const rowsOf = (items, rowOf) => [
  ...items.slice(0, shownKeys).map(rowOf),
  ...items.length > shownKeys ? [make('li', { class: 'faint' }, `and ${keysText(items.length - shownKeys)} more`)] : [],
];

const showPlan = (title, parameters) => {
  const signal = reset('Planning ...');
  return reporting(signal, async () => {
    planned = await plan(parameters, signal);
    progress = progressOf(planned);
    forgetWrite();
    const [steps, skipped] = [planned.batches.flat(), planned.skipped_keys];
    const counted = action => count(steps.filter(step => step.action === action).length);
    const reach = steps.length === 0 ? 'There is nothing that this could change.'
      : skipped.length > 0 ? 'This is incomplete, because the skipped keys stay as they are.' : title;
    show($('folder-status'), `${reach} Keys to add: ${counted('add')}, to replace: ${counted('replace')}, `
      + `to delete: ${counted('delete')}, skipped: ${count(skipped.length)}.`);
    show($('folder-problem'), ...visibleText(planned.warnings.map(sentence).join(' ')));

    // Skipped keys and deletions come first, so that a long list does not hide them.
    const rank = step => ['delete', 'replace', 'add'].indexOf(step.action);
    steps.sort((a, b) => rank(a) - rank(b) || (a.key < b.key ? -1 : 1));
    $('folder-rows').replaceChildren(...rowsOf(skipped, ({ reason }) => skippedRow(...visibleText(reason))), ...rowsOf(steps, stepRow));
    show($('confirm-rollback'), `${parameters.to ? 'Roll back' : 'Undo'}${skipped.length > 0 ? ' the other keys' : ''}`);
    $('confirm-rollback').hidden = steps.length === 0;
    showAffectedServices($('folder-services'), 'This', steps.map(step => step.key));
  });
};

const summaryOf = done => {
  const deleted = done.filter(step => step.action === 'delete').length;
  return Object.entries({ Restored: done.length - deleted, Deleted: deleted })
    .filter(([, keys]) => keys > 0).map(([verb, keys]) => `${verb}: ${keysText(keys)}.`).join(' ');
};

const confirm = async () => {
  const signal = reset('Writing ...');
  const [{ skipped_keys: skipped, batches }, { done, left }] = [planned, progress];
  const total = keysText(batches.flat().length);
  const showProgress = advice => show($('folder-status'), `${count(done.length)} of ${total} ${advice}`);
  try {
    await writePlan(progress, signal, () => showProgress('... Close stops the rest.'));
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (signal.aborted) return;
    showProgress('are known to be done.');
    show($('folder-problem'), describeFailedWrite(error));
    show($('confirm-rollback'), 'Try again');
    $('confirm-rollback').hidden = false;
    return;
  }
  if (signal.aborted) return;
  show($('folder-status'), summaryOf(done) || 'Nothing was changed.');
  show($('folder-problem'), left.length + skipped.length > 0 ? 'These were not restored:' : '');
  $('folder-rows').replaceChildren(
    ...rowsOf(left, ({ key, reason }) => skippedRow(data(key), `: ${reason}`)),
    ...rowsOf(skipped, ({ reason }) => skippedRow(...visibleText(reason))));
};

const button = (label, title, parameters) => {
  const element = make('button', { type: 'button' }, label);
  element.addEventListener('click', () => showPlan(title, { ...parameters, skip_incomplete: 'true' }));
  return mayWriteIn(parameters.prefix) ? element : '';
};

const rowOf = (prefix, { time, by, token, message, what, change_id: id, isWhole }) => {
  // The command may have keys in other folders.
  const widest = session.identity.prefixes.find(allowed => prefix.startsWith(allowed)) ?? '';
  const to = new Date(Date.parse(time) - 1).toISOString();
  const command = { id, by: token ?? '@operator', prefix: isWhole ? prefix : widest };
  return make('li', {},
    make('span', { class: 'when' }, moment(time)),
    make('span', { class: 'what' }, ...visibleText(`${by} `), ...what, ...visibleText(message ? ` (${message})` : '')),
    id ? tag(id) : '',
    id ? button('Undo', `This undoes the command ${id}.`, command) : '',
    button('Roll back', `This reverts all recorded changes from ${moment(time)} on.`, { prefix, to }));
};

const newestFirst = (a, b) => b.time.localeCompare(a.time);

/** One command of an operator reaches its own node at the local socket, and the others over the network. */
const authorOf = ({ user, by, message }) => `${user ?? by}\n${message}`;

const groupsOf = lines => lines.sort(newestFirst).reduce((groups, line) => {
  const next = groups.at(-1)?.at(-1);
  const continues = next && authorOf(next) === authorOf(line) && Date.parse(next.time) - Date.parse(line.time) < groupGapMs;
  if (continues) groups.at(-1).push(line);
  else groups.push([line]);
  return groups;
}, []);

const entryOfGroup = group => {
  const summary = Object.entries({ put: 'changed', delete: 'deleted', purge: 'purged' })
    .map(([kind, verb]) => [verb, new Set(group.filter(line => line.change === kind).map(line => line.key)).size])
    .filter(([, keys]) => keys > 0).map(([verb, keys]) => `${verb} ${keysText(keys)}`).join(', ');
  return { ...group.at(-1), what: [`${summary}${group.length > 1 ? ', such as ' : ': '}`, data(group.at(-1).key)] };
};

const entryOfCommand = command => {
  const isWhole = command.found_keys >= command.keys;
  return { ...command, isWhole, what: visibleText(command.summary + (isWhole ? '' : ` (found ${command.found_keys} of ${command.keys})`)) };
};

const open = (...scope) => {
  show($('folder-prefix'), ...scope);
  $('folder-changes').showModal();
};

export const showChanges = prefix => {
  const signal = reset('Loading ...');
  open(...prefix ? [' under ', data(prefix)] : []);
  return reporting(signal, async () => {
    const [manual, others] = await Promise.all([commands(prefix, signal), otherChanges(prefix, signal)]);

    // Each kind has its own limit, so that a busy program hides no command.
    const entries = [...manual.slice(0, shownRows).map(entryOfCommand), ...groupsOf(others).slice(0, shownRows).map(entryOfGroup)];
    show($('folder-status'), entries.length === 0 ? 'No change is recorded.'
      : 'Undo reverts one command. Roll back also reverts all later recorded changes. Both show their plan first.');
    $('folder-rows').replaceChildren(...entries.sort(newestFirst).map(entry => rowOf(prefix, entry)));
  });
};

export const undoLastChange = key => {
  open(' of ', data(key));
  return showPlan('This undoes the last change of the key.', { key });
};

$('confirm-rollback').addEventListener('click', confirm);
$('close-changes').addEventListener('click', () => $('folder-changes').close());
$('folder-changes').addEventListener('close', () => $('folder-changes').open || working?.abort());
