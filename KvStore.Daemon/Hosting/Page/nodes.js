// How the status tab ranks and sorts nodes.
export const levels = ['healthy', 'degraded', 'critical'];

const wellStates = ['up', 'balancing'];
const missingStates = ['down', 'stranger', 'cut_off', 'standing_still', 'forgetful'];

/** An index of `levels`. The nodes that take no part in the cluster have the highest. */
export const severityOf = ({ state }) => wellStates.includes(state) ? 0 : missingStates.includes(state) ? 2 : 1;

/** n9 comes before n10. */
export const byName = new Intl.Collator('en', { numeric: true }).compare;
