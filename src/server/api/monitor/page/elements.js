/* DOM helpers, and the URL fragments that select a view.
 *
 * A view rebuilds all its elements for each change, and update() patches the page to match
 * them. So elements of views have no event listeners. A user can only follow links there.
 */

/** @typedef {Node | string} Part */
/** @typedef {Part | (Part | Part[])[]} Content */
/** @typedef {Record<string, Bytes | undefined>} Fields of an address; empty ones are left out */

const NONE = "\u2013", ROWS_ON_PAGE = 50;

/** @param {string} id */
const $ = id => /** @type {HTMLInputElement} */ (document.getElementById(id));

/** @param {Content} content */
const partsOf = content => /** @type {Part[]} */ ([content].flat(2)).filter(part => part !== "");

/**
 * @param {string} tag
 * @param {Content} content
 * @param {Record<string, string>} attributes
 */
function element(tag, content, classes = "", attributes = {}) {
    const made = document.createElement(tag);
    if (classes) made.className = classes;
    for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
    for (const part of partsOf(content)) made.append(part);
    return made;
}

/**
 * An element of SVG.
 * @type {(tag: string, attributes: Record<string, string | number>, parts?: Part[]) => Element}
 */
function drawn(tag, attributes, parts = []) {
    const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
    for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
    made.append(...parts);
    return made;
}

/** @param {Content} content */
const quiet = content => element("span", content, "quiet");
/** @param {Content} content */
const small = (content, classes = "") => element("small", content, classes);
/** @param {Content} content */
const remark = content => element("p", content, "quiet");

/** @type {(id: string, title: Content, ...content: (Part | Part[])[]) => HTMLElement} */
const section = (id, title, ...content) =>
    element("section", [element("h2", title), ...content], "", {id});

/**
 * @param {string[][]} columns the title of each, and its classes. Phones leave out the class `wide`
 * @param {Content[][]} rows
 * @param {string} empty the text to show if there are no rows
 */
function table(columns, rows, empty = "") {
    const titles = columns.map(([title, classes]) => element("th", title, classes, {scope: "col"}));
    const body = rows.map(row => element("tr", row.map(
        (content, i) => element("td", content, columns[i][1]))));
    return rows.length === 0 ? remark(empty)
        : element("table", [element("thead", element("tr", titles)), element("tbody", body)]);
}

/** @param {[string, Content][]} pairs */
const facts = pairs => element("dl", pairs.map(
    ([title, content]) => element("div", [element("dt", title), element("dd", content)])));

/** @type {(node: Node, text: string) => void} */
function say(node, text) {
    if (node.textContent !== text) node.textContent = text;   // a screen reader reads each change
}

/**
 * Change only what differs. Other nodes keep the keyboard's focus and what is selected.
 * @param {Element} parent
 * @param {Content} content
 */
function update(parent, content) {
    const parts = partsOf(content), present = [...parent.childNodes];
    parts.forEach((part, i) => {
        const made = typeof part === "string" ? new Text(part) : part, shown = present[i];
        if (shown === undefined) {
            parent.append(made);
        } else if (shown instanceof Element && made instanceof Element &&
            shown.tagName === made.tagName && shown.id === made.id) {
            for (const name of shown.getAttributeNames()) {
                if (!made.hasAttribute(name)) shown.removeAttribute(name);
            }
            for (const {name, value} of made.attributes) {
                if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
            }
            update(shown, [...made.childNodes]);
        } else if (!shown.isEqualNode(made)) {
            shown.replaceWith(made);
        }
    });
    for (const gone of present.slice(parts.length)) gone.remove();
}

/* ---- Addresses: #VIEW?FIELD=BYTES&... ---- */

/** @param {Bytes} bytes */
const percent = bytes => bytes.replace(/[^\w/.:~-]/g, byte => `%${hex(byte.charCodeAt(0))}`);

/** @param {Fields} fields */
const queryOf = fields => Object.entries(fields)
    .flatMap(([field, value]) => value ? [`${field}=${percent(value)}`] : []).join("&");

/** @type {(view: string, fields?: Fields) => string} */
const addressOf = (view, fields = {}) => `#${[view, queryOf(fields)].filter(Boolean).join("?")}`;

/** @param {string} address as location.hash has it, which is ASCII */
function readAddress(address) {
    const [view, ...pairs] = address.slice(1).replace("?", "&").split("&");
    /** @type {Fields} */
    const fields = Object.fromEntries(pairs.map(pair => {
        const [field, ...value] = pair.split("=");
        return [field, value.join("=").replace(/%([0-9a-f]{2})/gi,
            (_, digits) => String.fromCharCode(parseInt(digits, 16)))];
    }));
    return {view, fields};
}

/** @type {(content: Content, view: string, fields?: Fields, isCurrent?: boolean) => HTMLElement} */
const link = (content, view, fields = {}, isCurrent = false) => element("a", content, "",
    {href: addressOf(view, fields), ...isCurrent ? {"aria-current": "true"} : {}});

/** @type {(label: string, links: Part[]) => HTMLElement} */
const choices = (label, links) => element("nav", links, "", {"aria-label": label});

/**
 * Links to the first and the next page. The browser's own button leads to the one before.
 * @param {string} view
 * @param {Fields} fields of the present page
 * @param {Bytes | undefined} next where the next page begins
 */
function pager(view, fields, next, field = "from") {
    return !fields[field] && !next ? "" : choices("Pages", [
        fields[field] ? link("First page", view, {...fields, [field]: ""}) : "",
        next ? link("Next page", view, {...fields, [field]: next}) : ""]);
}
