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

/**
 * @param {Node} shown
 * @param {Node} wanted
 */
function updateChildren(shown, wanted) {
  const old = [...shown.childNodes], next = [...wanted.childNodes];
  old.slice(next.length).forEach(node => node.remove());
  next.forEach((node, index) => {
    const there = old[index];
    if (!there) {
      shown.appendChild(node);
    } else if (there.nodeName !== node.nodeName) {
      there.replaceWith(node);
    } else if (there instanceof Element && node instanceof Element) {
      updateAttributes(there, node);
      updateChildren(there, node);
    } else if (there.nodeValue !== node.nodeValue) {
      there.nodeValue = node.nodeValue;
    }
  });
}

/**
 * Changes only what differs, so focus, selection and scrolling stay.
 * @param {string} id
 * @param {Content} content
 */
export function show(id, content) {
  updateChildren(/** @type {Element} */ (document.getElementById(id)), tag("div", content));
}
