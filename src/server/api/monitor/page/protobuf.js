/* Values of Kubernetes, as a tree of their protobuf fields.
 *
 * Such a value is "k8s\0" and an envelope: field 1 has API version and kind, field 2 the object.
 * There is no schema here, so fields have numbers. Only those of the metadata, which all objects
 * share, have names. Whether bytes are a text or a message is a guess. */

/** @typedef {{number: number, value: Bytes | bigint}} Field */

const KUBERNETES_MAGIC = "k8s\0", PROTOBUF_DEPTH_MAX = 20;

/** @type {Record<number, string>} */
const METADATA_NAMES = {1: "name", 2: "generateName", 3: "namespace", 4: "selfLink", 5: "uid",
    6: "resourceVersion", 7: "generation", 8: "creationTimestamp", 9: "deletionTimestamp",
    10: "deletionGracePeriodSeconds", 11: "labels", 12: "annotations", 13: "ownerReferences",
    14: "finalizers", 17: "managedFields"};

/**
 * @param {Bytes} bytes
 * @returns {Field[] | null} null: the bytes are not a protobuf message
 */
function fieldsOf(bytes) {
    let at = 0;
    const varint = () => {
        for (let value = 0n, shift = 0n; at < bytes.length && shift < 70n; shift += 7n) {
            const byte = bytes.charCodeAt(at++);
            value |= BigInt(byte & 127) << shift;
            if (byte < 128) return value;
        }
        return null;
    };
    const fields = [];
    while (at < bytes.length) {
        const tag = Number(varint() ?? 0), type = tag % 8, number = Math.floor(tag / 8);
        const first = type === 0 || type === 2 ? varint()
            : type === 1 ? 8n : type === 5 ? 4n : null;
        const length = type === 0 ? 0 : Number(first);
        if (number === 0 || number >= 2 ** 29 || first === null || at + length > bytes.length) {
            return null;
        }
        const part = bytes.slice(at, at += length);
        fields.push({number, value: type === 0 ? BigInt.asIntN(64, first) : type === 2 ? part
            : [...part].reduceRight((sum, byte) => sum << 8n | BigInt(byte.charCodeAt(0)), 0n)});
    }
    return fields;
}

/** @type {(fields: Field[] | null, number: number) => Bytes} */
function bytesOfField(fields, number) {
    const value = fields?.find(field => field.number === number)?.value;
    return typeof value === "string" ? value : "";
}

/** @type {(fields: Field[], depth: number, names: Record<number, string>) => Bytes[]} */
const treeLines = (fields, depth, names) => fields.flatMap(({number, value}) => {
    const lead = `${"  ".repeat(depth)}${number}${names[number] ? ` ${names[number]}` : ""}`;
    if (typeof value === "bigint") return [`${lead}: ${value}`];
    const mayBeMessage = /[^ -\xff]/.test(value) && depth < PROTOBUF_DEPTH_MAX;
    const inner = mayBeMessage ? fieldsOf(value) : null;
    return inner === null ? [`${lead}: "${value.replaceAll("\n", `\n${"  ".repeat(depth + 1)}`)}"`]
        : [`${lead} {`, ...treeLines(inner, depth + 1, names[number] === "metadata"
            ? METADATA_NAMES : {}), `${"  ".repeat(depth)}}`];
});

/**
 * @param {Bytes} value
 * @returns {Bytes | null} null: the value is not a Kubernetes protobuf
 */
function kubernetesTree(value) {
    const envelope = value.startsWith(KUBERNETES_MAGIC) ? fieldsOf(value.slice(4)) : null;
    const object = envelope && fieldsOf(bytesOfField(envelope, 2));
    return object && treeLines(object, 0, {1: "metadata"}).join("\n");
}

/**
 * The kind and API version of a Kubernetes value, or its encryption provider. Custom resources are
 * stored as JSON.
 * @param {Bytes} value
 * @returns {[string, Content][]}
 */
function kubernetesFacts(value) {
    const provider = /^k8s:enc:([\w-]+):/.exec(value.slice(0, 100))?.[1];
    if (provider) return [["Encrypted by Kubernetes", provider]];
    let version = "", kind = "";
    if (value.startsWith(KUBERNETES_MAGIC)) {
        const type = fieldsOf(bytesOfField(fieldsOf(value.slice(4)), 1));
        [version, kind] = [bytesOfField(type, 1), bytesOfField(type, 2)];
    } else if (value.startsWith("{") && indentJson(value) !== null) {
        ({apiVersion: version, kind} = JSON.parse(value));
    }
    return [version, kind].every(text => typeof text === "string" && /^[ -~]+$/.test(text))
        ? [["Kind", shownShort(kind, 64)], ["API version", shownShort(version, 64)]] : [];
}
