// Builds elements. Names, keys and values are untrusted, so they only ever become text nodes and attributes.
const svgTags = ['svg', 'path', 'rect'];

export const $ = id => document.getElementById(id);

/** An attribute that is false or null is left out. */
export const make = (tag, attributes = {}, ...children) => {
  const element = svgTags.includes(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) if (value !== false && value !== null) element.setAttribute(name, value);
  element.append(...children);
  return element;
};

/** Leaves equal content in place, so that a refresh keeps the user's selection, and a screen reader does not repeat an alert. */
export const show = (element, ...children) => {
  const nodes = children.filter(child => child !== '').map(child => typeof child === 'string' ? new Text(child) : child);
  if (nodes.length !== element.childNodes.length || nodes.some((node, index) => !node.isEqualNode(element.childNodes[index]))) {
    element.replaceChildren(...nodes);
  }
};

/** Sets the commands in a message of the server, which stand in quotation marks, as code. */
export const prose = text => text.split(/'((?:sudo|kvctl|journalctl) [^']*)'/).map((part, index) => index % 2 ? make('code', {}, part) : part);
