// The dialog with the recent changes of a folder, and with the plan of its rollback.
import { ApiError, changes, describeFailedWrite, put, remove } from './api.js';
import { $, make, show } from './dom.js';
import { count, moment } from './format.js';
import { isLiveAt, planRollback } from './rollback.js';
import { mayWrite } from './session.js';
import { visible, visibleText } from './viewer.js';

const shownGroups = 50;
const shownKeys = 200;
const writers = 6;

/** Changes of one author that follow each other this closely count as one command. */
const groupGapMs = 1000;

let working = null;

/** The writes of the plan on the screen. */
let planned = [];

const keysText = number => `${count(number)} ${number === 1 ? 'key' : 'keys'}`;

const data = key => make('span', { class: 'data' }, ...visible(key));

const reset = status => {
  working?.abort();
  working = new AbortController();
  show($('folder-status'), status);
  for (const id of ['folder-problem', 'folder-rows']) show($(id));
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
    show($('folder-problem'), error.message);
  }
};

const showSteps = steps => show($('folder-rows'), ...steps.slice(0, shownKeys).map(({ key, action, skipped }) =>
  make('li', {}, make('small', { class: 'tag' }, action ?? 'skip'), make('span', { class: 'what' }, data(key), skipped ? `: ${skipped}` : ''))),
steps.length > shownKeys ? make('li', { class: 'faint' }, `and ${keysText(steps.length - shownKeys)} more`) : '');

const showPlan = (prefix, time) => {
  const signal = reset('Planning ...');
  return reporting(signal, async () => {
    const steps = planRollback(await changes(prefix, true, signal), time);
    planned = steps.filter(step => step.action);
    const counted = action => count(steps.filter(step => step.action === action).length);
    show($('folder-status'), `This undoes the recorded changes since ${moment(time)}. Keys to add: ${counted('add')}, `
      + `to replace: ${counted('replace')}, to delete: ${counted('delete')}, skipped: ${counted(undefined)}.`);

    // Deletions and skipped keys come first, so that a long list does not hide them.
    const rank = step => ['delete', undefined, 'replace', 'add'].indexOf(step.action);
    showSteps(steps.sort((a, b) => rank(a) - rank(b)));
    $('confirm-rollback').hidden = planned.length === 0;
  });
};

/** Returns the reason if the write was not made. */
const write = async ({ wanted, base }) => {
  // To write an expired record would delete the present one.
  if (wanted && !isLiveAt(wanted, Date.now())) return 'its old record has expired';
  try {
    await (wanted ? put(base, wanted.value, { expires_at: wanted.expires_at }) : remove(base));
    return null;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.status === 412 ? 'it has changed meanwhile' : describeFailedWrite(error);
  }
};

const rollBack = async () => {
  const signal = reset('');
  const [steps, left] = [planned.values(), []];
  let done = 0;
  await Promise.all(Array.from({ length: writers }, async () => {
    for (const step of steps) {
      if (signal.aborted) return;
      const skipped = await write(step);
      if (skipped) left.push({ key: step.key, skipped });
      else done++;
      if (!signal.aborted) show($('folder-status'), `${count(done)} of ${keysText(planned.length)} ... Close stops the rollback.`);
    }
  }));
  if (signal.aborted) return;
  show($('folder-status'), `Rolled back: ${keysText(done)}.`);
  show($('folder-problem'), left.length > 0 ? `Not rolled back: ${keysText(left.length)}.` : '');
  showSteps(left);
};

/** One command of an operator reaches its own node at the local socket, and the others over the network. */
const authorOf = ({ user, by, message }) => `${user ?? by}\n${message}`;

/** Newest first, each with its changes newest first. */
const groupsOf = lines => lines.filter(line => line.change !== 'baseline').sort((a, b) => b.time.localeCompare(a.time)).reduce((groups, line) => {
  const next = groups.at(-1)?.at(-1);
  const continues = next && authorOf(next) === authorOf(line) && Date.parse(next.time) - Date.parse(line.time) < groupGapMs;
  if (continues) groups.at(-1).push(line);
  else groups.push([line]);
  return groups;
}, []);

const rowOf = (prefix, group, isNewest) => {
  const { time, by, message, key } = group.at(-1);
  const summary = Object.entries({ put: 'changed', delete: 'deleted', purge: 'purged' })
    .map(([kind, verb]) => [verb, new Set(group.filter(line => line.change === kind).map(line => line.key)).size])
    .filter(([, keys]) => keys > 0).map(([verb, keys]) => `${verb} ${keysText(keys)}`).join(', ');
  const undo = make('button', { type: 'button' }, isNewest ? 'Undo' : 'Undo from here');
  undo.addEventListener('click', () => showPlan(prefix, time));
  return make('li', {},
    make('span', { class: 'when' }, moment(time)),
    make('span', { class: 'what' }, ...visibleText(by), ` ${summary}${group.length > 1 ? ', such as ' : ': '}`, data(key),
      ...visibleText(message ? ` (${message})` : '')),
    mayWrite() ? undo : '');
};

export const showChanges = prefix => {
  const signal = reset('Loading ...');
  show($('folder-prefix'), ...prefix ? [' under ', data(prefix)] : []);
  $('folder-changes').showModal();
  return reporting(signal, async () => {
    const lines = await changes(prefix, false, signal);
    const groups = groupsOf(lines);
    const gaps = lines.some(line => line.only_manual) ? 'Only manual changes are recorded here, and what programs have written stays.' : '';
    show($('folder-status'), groups.length === 0 ? 'No change is recorded.' : gaps);
    $('folder-rows').replaceChildren(...groups.slice(0, shownGroups).map((group, index) => rowOf(prefix, group, index === 0)));
  });
};

$('confirm-rollback').addEventListener('click', rollBack);
$('close-changes').addEventListener('click', () => $('folder-changes').close());
$('folder-changes').addEventListener('close', () => working?.abort());
