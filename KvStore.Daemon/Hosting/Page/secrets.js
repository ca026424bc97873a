// Masks values whose keys look like secrets. kvctl has the same rule in SecretKeys.cs.
import { make } from './dom.js';

const parts = /password|passwd|passphrase|secret|credential|apikey|privatekey/i;
const lastWords = /(^|[/._:-])(key|token|pass|pwd|pem|dsn)$/i;

/** The key whose values the user has asked to see. */
let revealed = null;

export const maskAgain = () => { revealed = null; };

/** Returns the nodes that `draw` makes, or a button that puts them in its place. */
export const unlessSecret = (key, draw) => {
  if (key === revealed || !(parts.test(key) || lastWords.test(key))) return draw();
  const button = make('button', { type: 'button', class: 'reveal' }, 'Show');
  const mask = make('p', { class: 'faint' }, 'This value may be a secret. ', button);
  button.addEventListener('click', () => {
    revealed = key;
    mask.replaceWith(...draw());
  });
  return [mask];
};
