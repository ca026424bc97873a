// What the dialogs that write one key have in common. Each says beforehand what no undo could bring back.
import { ApiError, describeFailedWrite, forgetWrite, history, leases } from './api.js';
import { $, show } from './dom.js';
import { patienceMs } from './follow.js';
import { size } from './format.js';
import { showAffectedServices } from './services.js';

const heldLock = "This is a held lock, so the page leaves it alone. 'kvctl lock KEY --evict' ends it safely.";

/** A node would accept an edit of a lock, because the edit names its lease. */
const isLock = async (key, lease, signal) =>
  (await leases(key, signal)).some(each => each.lease === lease && each.lock);

/** The warning before a record is replaced or deleted. It is empty if the key's history would keep the value. */
const lossOf = async ({ key, value, lease }, signal) => {
  if (value === null) return '';
  const lost = `No undo can bring the present value (${size(value.length)}) back, because`;
  if (lease) return await isLock(key, lease, signal) ? heldLock : `${lost} the record has a lease.`;
  const kept = await history(key, { signal, limitMs: patienceMs });
  if (!kept) return `${lost} no history is kept for this key.`;
  return value.length > kept.largest ? `${lost} the history keeps none above ${size(kept.largest)}.` : '';
};

let checking = null;

/** The record is null while the dialog would replace none. If the node does not answer, `writeFrom` asks again. */
export const showLoss = async (name, record) => {
  checking?.abort();
  const { signal } = checking = new AbortController();
  show($(`${name}-loss`));
  const loss = record ? await lossOf(record, signal).catch(() => '') : '';
  if (!signal.aborted) show($(`${name}-loss`), loss);
};

/**
 * Calls `write` to replace a record, and closes the dialog. Returns false instead if it has shown a loss that the
 * user had not seen yet. The dialog takes no input meanwhile, so that it can show a failure.
 */
export const writeFrom = async (name, record, write) => {
  const [dialog, seen, focused] = [$(name), $(`${name}-loss`).textContent, document.activeElement];
  const controls = dialog.querySelectorAll(':enabled');
  const setBusy = isBusy => {
    dialog.ariaBusy = isBusy;
    dialog.closedBy = isBusy ? 'none' : 'closerequest';
    for (const control of controls) control.disabled = isBusy;
  };
  setBusy(true);
  try {
    const loss = await lossOf(record);
    show($(`${name}-loss`), loss);
    if (loss === heldLock) throw new ApiError(400, 'The lock is unchanged.');
    if (loss && loss !== seen) return false;
    await write();
    dialog.close();
    return true;
  } finally {
    setBusy(false);
    if (dialog.open) focused.focus();
  }
};

/** Opens the dialog `deletion` or `restoration` for the record that the user sees. Its button calls `write`. */
export const askToConfirm = (name, record, participle, write) => {
  const [button, problem] = [$(`confirm-${name}`), $(`${name}-problem`)];
  forgetWrite();
  show(problem);
  showLoss(name, record);
  showAffectedServices($(`${name}-services`), 'This', [record.key]);
  button.disabled = false;
  button.onclick = async () => {
    try {
      if (await writeFrom(name, record, write)) $('record-key').focus();
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      button.disabled = error.status === 412;
      show(problem, !button.disabled ? describeFailedWrite(error)
        : `The key has changed meanwhile, so nothing was ${participle}. Cancel to see it.`);
    }
  };
  $(name).showModal();
};
