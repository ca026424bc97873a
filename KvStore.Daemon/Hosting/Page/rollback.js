// Plans the rollback of a folder from the histories of its keys, by the rules of `kvctl rollback`.

export const isLiveAt = (change, time) => change.found && !(change.expires_at && Date.parse(change.expires_at) <= time);

/** The record that a change has replaced: null if there was none, and undefined if the history does not show it. */
export const replacedBy = (change, before) => {
  if (before) return isLiveAt(before, Date.parse(change.time)) ? before : null;
  return change.change === 'put' && change.complete_since < change.time ? null : undefined;
};

/** `changes` are those of one key, oldest first. Returns its write, the reason why it is skipped, or null if it needs nothing. */
const stepOf = (key, changes, time) => {
  const first = changes.findIndex(change => change.change !== 'baseline' && change.time >= time);
  if (first < 0) return null;
  const start = Math.max(first, changes.findLastIndex(change => change.change === 'baseline') + 1);
  if (start === changes.length) return { key, skipped: 'a program has written it since' };
  if (changes.some(change => change.time_in_doubt)) return { key, skipped: 'the clocks have jumped, so its times are in doubt' };
  const wanted = replacedBy(changes[start], changes[start - 1]);
  if (wanted === undefined || wanted?.value === null) return { key, skipped: 'the history lacks its old value' };
  if (wanted && !isLiveAt(wanted, Date.now())) return { key, skipped: 'its old record has expired' };
  const last = changes.at(-1);
  const exists = isLiveAt(last, Date.now());
  if (exists ? wanted?.value === last.value && wanted.expires_at === last.expires_at : !wanted) return null;
  const action = !wanted ? 'delete' : exists ? 'replace' : 'add';
  return { key, action, wanted, base: { key, tag: `"${last.revision}"`, value: exists ? '' : null } };
};

/** Undoes the changes from a time on. `lines` are as the API lists them, each key's newest first. */
export const planRollback = (lines, time) => [...Map.groupBy(lines, line => line.key)]
  .map(([key, changes]) => stepOf(key, changes.reverse(), time))
  .filter(Boolean)
  .sort((a, b) => a.key < b.key ? -1 : 1);
