"use strict";
// The scenario player: passes a scenario text to a WebAssembly module, and returns the result.
//
// The text may come from an untrusted link. So the module runs in a worker that is terminated after
// a time limit, and each text gets a new instance with bounded memory.

const TEXT_LENGTH_MAX = 65536;
const PLAY_SECONDS_MAX = 15;
const ADVICE = "Play it with tenure-sim.";

/** @type {Data} */
const DATA = JSON.parse(document.getElementById("data")?.textContent ?? "");

/** The worker's whole program. It cannot use anything else from this page. */
function serve() {
    /** @param {WebAssembly.Module} module @param {string} text */
    async function run(module, text) {
        /** @param {number} at */
        const stringAt = at => {
            const bytes = new Uint8Array(exports.memory.buffer);
            return new TextDecoder().decode(bytes.subarray(at, bytes.indexOf(0, at)));
        };
        /** @type {Record<string, WebAssembly.ModuleImports>} */
        const imports = {};
        for (const {module: from, name} of WebAssembly.Module.imports(module)) {
            /** @param {number} expression @param {number} file @param {number} line */
            const stop = (expression, file, line) => {
                throw new Error(name !== "tn__assert_failed" ? `The playground has no ${name}().` :
                    `An assertion has failed: ${stringAt(expression)} (${stringAt(file)}:${line})`);
            };
            imports[from] = {...imports[from], [name]: stop};
        }
        /** @type {any} */
        const exports = (await WebAssembly.instantiate(module, imports)).exports;
        exports._initialize();
        const bytes = new TextEncoder().encode(`${text}\0`);
        const at = exports.malloc(bytes.length);
        new Uint8Array(exports.memory.buffer).set(bytes, at);
        return JSON.parse(stringAt(exports.tn__scenario_json(at)));
    }
    onmessage = ({data}) => run(data.module, data.text).then(
        played => postMessage({played}), error => postMessage({failure: error.message}));
}

/**
 * Undoes packed() of build.py.
 * @param {string} name
 */
async function compile(name) {
    const {sizes, piece_bytes: piece, base64} = DATA.modules;
    const names = Object.keys(sizes);
    const packed = new Blob([Uint8Array.from(atob(base64), letter => letter.charCodeAt(0))]);
    const gunzip = new (Reflect.get(window, "DecompressionStream"))("gzip");
    const all = new Response(packed).body?.pipeThrough(gunzip);
    const pieces = new Uint8Array(await new Response(all).arrayBuffer());
    const bytes = new Uint8Array(sizes[name]);
    for (let at = 0; at < bytes.length; at += piece) {
        const from = at * names.length + names.indexOf(name) * piece;
        bytes.set(pieces.subarray(from, from + Math.min(piece, bytes.length - at)), at);
    }
    return WebAssembly.compile(bytes);
}

/** @type {Record<string, Promise<WebAssembly.Module>>} */
const compiled = {};
const workerAddress = URL.createObjectURL(new Blob([`(${serve})()`], {type: "text/javascript"}));
let worker = new Worker(workerAddress);

/**
 * One call at a time.
 * @param {string} text
 * @param {string} mutant empty: all rules hold
 * @returns {Promise<Played>}
 */
async function play(text, mutant) {
    if (text.length > TEXT_LENGTH_MAX) {
        throw new Error(`The run has more than ${TEXT_LENGTH_MAX} characters. ${ADVICE}`);
    }
    const name = mutant || "real";
    const module = await (compiled[name] ??= compile(name));
    return new Promise((resolve, reject) => {
        const limit = setTimeout(() => {
            worker.terminate();
            worker = new Worker(workerAddress);
            reject(new Error(`The run takes more than ${PLAY_SECONDS_MAX} s. ${ADVICE}`));
        }, PLAY_SECONDS_MAX * 1000);
        worker.onmessage = ({data}) => {
            clearTimeout(limit);
            if (data.played) {
                resolve(data.played);
            } else {
                reject(new Error(data.failure));
            }
        };
        worker.postMessage({module, text});
    });
}
