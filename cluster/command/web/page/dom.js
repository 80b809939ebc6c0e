// Makes and updates elements. Strings only ever become text nodes and values of attributes.

const SVG_TAGS = ["svg", "path", "rect", "line", "circle", "title"];

/**
 * @param {Node} parent
 * @param {Content} content
 */
function append(parent, content) {
  if (Array.isArray(content))
    content.forEach(item => append(parent, item));
  else if (content instanceof Node)
    parent.appendChild(content);
  else if (content || content === 0)
    parent.appendChild(document.createTextNode(String(content)));
}

/**
 * @param {string} name a tag and its classes, as in "p.note"; "svg:a" is a link in a plot
 * @param {{[name: string]: string | number | boolean | undefined}} attributes
 * @param {Content[]} content
 */
export function element(name, attributes, ...content) {
  const [tag, ...classes] = name.split(".");
  const made = SVG_TAGS.includes(tag) || tag.startsWith("svg:")
    ? document.createElementNS("http://www.w3.org/2000/svg", tag.replace("svg:", ""))
    : document.createElement(tag);
  made.classList.add(...classes.filter(Boolean));
  for (const [key, value] of Object.entries(attributes))
    if (value !== undefined && value !== false)
      made.setAttribute(key, String(value));
  append(made, content);
  return made;
}

/**
 * @param {string} name
 * @param {Content[]} content
 */
export function tag(name, ...content) {
  return element(name, {}, content);
}

/**
 * @param {Element} shown
 * @param {Element} wanted
 */
function updateAttributes(shown, wanted) {
  const isOpened = (/** @type {string} */ name) => name === "open"; // by the user
  for (const {name} of [...shown.attributes])
    if (!wanted.hasAttribute(name) && !isOpened(name))
      shown.removeAttribute(name);
  for (const {name, value} of wanted.attributes)
    if (shown.getAttribute(name) !== value)
      shown.setAttribute(name, value);
}

/** @param {Node} node */
const identityOf = node => `${node.nodeName} ${node instanceof Element && node.getAttribute("data-id")}`;

/**
 * @param {Node} shown
 * @param {Node} wanted
 */
function updateChildren(shown, wanted) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map([...shown.childNodes].map(node => [identityOf(node), []]));
  const unusedLike = (/** @type {Node} */ node) => unused.get(identityOf(node)) || [];
  // Each wanted node reuses the first unused one with the same tag and data-id. The lists are reversed for pop.
  [...shown.childNodes].reverse().forEach(node => unusedLike(node).push(node));
  const next = [...wanted.childNodes].map(node => update(unusedLike(node).pop(), node));
  [...unused.values()].flat().forEach(node => node.remove());
  let place = shown.firstChild;
  for (const node of next) {
    if (node === place)
      place = node.nextSibling;
    else
      shown.insertBefore(node, place);
  }
}

/**
 * Returns the node to show.
 * @param {ChildNode | undefined} shown
 * @param {ChildNode} wanted
 */
function update(shown, wanted) {
  if (shown instanceof Element && wanted instanceof Element) {
    updateAttributes(shown, wanted);
    updateChildren(shown, wanted);
  } else if (shown && shown.nodeValue !== wanted.nodeValue) {
    shown.nodeValue = wanted.nodeValue;
  }
  return shown || wanted;
}

/**
 * Makes updates follow an item of a list, so that its focus and open parts never pass to another.
 * @param {string | number | null} id
 * @param {Element} item
 */
export function identified(id, item) {
  item.setAttribute("data-id", String(id));
  return item;
}

/**
 * Changes only what differs, so focus, selection and scrolling stay.
 * @param {string} id
 * @param {Content} content
 */
export function show(id, content) {
  updateChildren(/** @type {Element} */ (document.getElementById(id)), tag("div", content));
}
