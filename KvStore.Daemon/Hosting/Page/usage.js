// Who uses the cluster: the busiest clients and keys on the status tab, and the sizes of folders in the key browser.
import { activity, ApiError, sizes } from './api.js';
import { fromField } from './bytes.js';
import { $, make, show } from './dom.js';
import { count, size } from './format.js';
import { folderOf, linkTo } from './route.js';
import { session } from './session.js';
import { visible } from './viewer.js';

const shownRows = 10;

/** A row is a name, followed by numbers as text. */
const tableOf = (titles, rows) => rows.length === 0 ? '' : make(
  'table', { class: 'usage' },
  make('thead', {}, make('tr', {}, ...titles.map(title => make('th', {}, title)))),
  make('tbody', {}, ...rows.map(row => make('tr', {}, ...row.map(cell => make('td', {}, ...[cell].flat()))))));

const folderLink = prefix => make('a', { href: linkTo(prefix), class: 'data' }, ...visible(prefix));

const keyLink = key => make('a', { href: linkTo(folderOf(key), key), class: 'data' }, ...visible(key));

const ratesOf = row => [count(row.reads_per_second), count(row.writes_per_second)];

/** A port without the API serves no keys, and so shows neither table. */
export const drawActivity = async signal => {
  const answer = session.identity && await activity(signal).catch(() => null);
  if (signal.aborted) return;
  $('activity').hidden = !answer;
  if (!answer) return;
  const { top_clients: clients, top_keys: keys, missing_nodes: missing } = answer;
  show($('busy-clients'), tableOf(
    ['Client', 'Reads/s', 'Writes/s', 'Errors/s'], clients.slice(0, shownRows).map(row => [row.client, ...ratesOf(row), count(row.errors_per_second)])));
  show($('busy-keys'), tableOf(['Key', 'Reads/s', 'Writes/s'], keys.slice(0, shownRows).map(row => [
    [(row.is_prefix ? folderLink : keyLink)(fromField(row.key)), make('small', {}, `${row.is_prefix ? 'a prefix, ' : ''}most by ${row.client}`)],
    ...ratesOf(row),
  ])));
  show($('activity-note'), `Estimates from a sample of the last 5 s.${missing.length > 0 ? ` They lack the clients of ${missing.join(', ')}.` : ''}`);
};

let counting = null;

export const showSizes = async prefix => {
  const { signal } = counting = new AbortController();
  show($('sizes-total'), 'Counting ...');
  for (const id of ['sizes-problem', 'sizes-folders', 'sizes-keys']) show($(id));
  $('sizes').showModal();
  try {
    const answer = await sizes(prefix, signal);
    const sizeOf = row => size(row.key_bytes + row.value_bytes);
    const cut = answer.folder_count > answer.folders.length ? ` These are the largest of ${count(answer.folder_count)} folders.` : '';
    show($('sizes-total'), `${count(answer.key_count)} ${answer.key_count === 1 ? 'key' : 'keys'} of ${sizeOf(answer)}`,
      ...prefix ? [' under ', make('span', { class: 'data' }, ...visible(prefix))] : [], `.${cut}`);
    show($('sizes-folders'), tableOf(['Folder', 'Keys', 'Size'], answer.folders.map(row => [folderLink(fromField(row.prefix)), count(row.key_count), sizeOf(row)])));
    show($('sizes-keys'), tableOf(['Largest keys', 'Size'], answer.largest_keys.map(row => [keyLink(fromField(row.key)), sizeOf(row)])));
  } catch (error) {
    if (signal.aborted) return;
    if (!(error instanceof ApiError)) throw error;
    show($('sizes-total'));
    show($('sizes-problem'), error.message);
  }
};

$('sizes').addEventListener('close', () => counting?.abort());
$('sizes').addEventListener('click', event => event.target.closest('a, button') && $('sizes').close());
