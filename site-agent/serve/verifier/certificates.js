// Certificates and the signatures of their keys, by the rules of wire/src/signing/certificates.rs. Dates of validity are
// not checked: evidence outlives them.

const DER = { boolean: 1, integer: 2, bits: 3, octets: 4, oid: 6, utcTime: 0x17, time: 0x18, sequence: 0x30 };
const [DER_VERSION, DER_EXTENSIONS, DER_DNS_NAME] = [0xa0, 0xa3, 0x82];
const [BASIC_CONSTRAINTS, SUBJECT_ALT_NAME] = ["551d13", "551d11"];
const RSA_BITS = { min: 2048, max: 8192 };

/** By the object identifiers of the algorithm and, for ECDSA, the curve. `hash` is used for all but certificates. */
const KEY_KINDS = {
  "2a8648ce3d0201 2a8648ce3d030107": { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256", numberBytes: 32 },
  "2a8648ce3d0201 2b81040022": { name: "ECDSA", namedCurve: "P-384", hash: "SHA-384", numberBytes: 48 },
  "2b6570": { name: "Ed25519" },
  "2a864886f70d010101": { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
};

const CERTIFICATE_ALGORITHMS = {
  "2a8648ce3d040302": { name: "ECDSA", hash: "SHA-256" },
  "2a8648ce3d040303": { name: "ECDSA", hash: "SHA-384" },
  "2b6570": { name: "Ed25519" },
  "2a864886f70d01010b": { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" },
  "2a864886f70d01010c": { name: "RSASSA-PKCS1-v1_5", hash: "SHA-384" },
  "2a864886f70d01010d": { name: "RSASSA-PKCS1-v1_5", hash: "SHA-512" },
};

/** The browser can't check a signature. That says nothing about the file. */
class NoCryptography extends Error {}

function webCrypto() {
  if (!globalThis.crypto?.subtle) throw new NoCryptography("this browser offers no cryptography to this page");
  return globalThis.crypto.subtle;
}

/** The DER values that follow each other in `bytes`. */
function readDer(bytes) {
  const values = [];
  for (const cursor = new Cursor(bytes); cursor.rest.length > 0;) {
    const start = cursor.rest;
    const [tag, first] = cursor.take(2);
    const length = first < 0x80 ? first : cursor.uint(first - 0x80);
    const isShortest = first < 0x80 || length >= Math.max(0x80, 256 ** (first - 0x81));
    ensure(isShortest && (tag & 0x1f) !== 0x1f, "it is not DER");
    const body = cursor.take(length);
    values.push({ tag, body, whole: start.subarray(0, start.length - cursor.rest.length) });
  }
  return values;
}

function derBody(value, tag) {
  ensure(value?.tag === tag, "it has an unexpected structure");
  return value.body;
}

const derItems = (value) => readDer(derBody(value, DER.sequence));
const derOid = (value) => hex(derBody(value, DER.oid));

function derSequence(bytes) {
  const [sequence, extra] = readDer(bytes);
  ensure(!extra, "something follows it");
  return derItems(sequence);
}

function derMicros(value) {
  const digits = text(value.body);
  const century = value.tag === DER.utcTime ? (digits < "50" ? "20" : "19") : "";
  const parts = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/.exec(century + digits) ?? [];
  ensure(parts.length > 0 && [DER.utcTime, DER.time].includes(value.tag), "it has an invalid date");
  const [, year, month, day, hour, minute, second] = parts;
  return integer(Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) * 1000);
}

/** WebCrypto wants an ECDSA signature as two numbers of a fixed length. */
function ecdsaNumbers(signature, numberBytes) {
  const numbers = derSequence(signature).map((value) => {
    const bytes = derBody(value, DER.integer);
    ensure(bytes[0] < 0x80 && (bytes[0] > 0 || bytes[1] >= 0x80), "it has an invalid number");
    const digits = bytes.subarray(bytes[0] === 0 ? 1 : 0);
    return concat([new Uint8Array(numberBytes - digits.length), digits]);
  });
  ensure(numbers.length === 2, "it has an unexpected structure");
  return concat(numbers);
}

/** False for a malformed key or signature too. */
async function isSigned({ format, key, algorithm }, message, signature) {
  const subtle = webCrypto();
  try {
    const imported = await subtle.importKey(format, key, algorithm, false, ["verify"]);
    const { modulusLength: bits = RSA_BITS.min } = /** @type {Partial<RsaKeyAlgorithm>} */ (imported.algorithm);
    const value = algorithm.name === "ECDSA" ? ecdsaNumbers(signature, algorithm.numberBytes) : signature;
    return bits >= RSA_BITS.min && bits <= RSA_BITS.max && (await subtle.verify(algorithm, imported, value, message));
  } catch (error) {
    const isMissing = /** @type {Error} */ (error).name === "NotSupportedError";
    if (isMissing) throw new NoCryptography(`this browser lacks ${algorithm.name}`);
    return false;
  }
}

class Certificate {
  #signed;
  #algorithm;
  #signature;
  #keyKind;

  constructor(der) {
    const [signed, algorithm, signature, extra] = derSequence(der);
    const fields = derItems(signed);
    const [, signedAlgorithm, , validity, , publicKey, ...optional] = fields.slice(fields[0]?.tag === DER_VERSION ? 1 : 0);
    const [keyAlgorithm, key] = derItems(publicKey);
    const [keyOid, parameter] = derItems(keyAlgorithm);
    const curve = parameter?.tag === DER.oid ? ` ${derOid(parameter)}` : "";
    ensure(!extra && derBody(signature, DER.bits)[0] === 0, "it has an unexpected structure");
    ensure(equal(signedAlgorithm.whole, algorithm.whole), "it names two algorithms");
    this.#signed = signed.whole;
    this.#algorithm = CERTIFICATE_ALGORITHMS[derOid(derItems(algorithm)[0])];
    this.#signature = signature.body.subarray(1);
    this.#keyKind = KEY_KINDS[derOid(keyOid) + curve];
    // Some browsers accept compressed points, and `holdfast verify` doesn't.
    if (this.#keyKind?.name === "ECDSA" && derBody(key, DER.bits)[1] !== 4) this.#keyKind = undefined;
    this.der = der;
    this.publicKey = publicKey.whole;
    /** The start of its validity. */
    this.issued = derMicros(derItems(validity)[0]);
    const extensions = Certificate.#extensions(optional.find((field) => field.tag === DER_EXTENSIONS));
    const items = (oid) => (extensions.has(oid) ? derSequence(extensions.get(oid)) : []);
    const [isAuthority] = items(BASIC_CONSTRAINTS);
    this.isAuthority = isAuthority?.tag === DER.boolean && isAuthority.body[0] > 0;
    this.dnsNames = items(SUBJECT_ALT_NAME).flatMap((name) => (name.tag === DER_DNS_NAME ? [text(name.body)] : []));
  }

  static #extensions(field) {
    const all = (field ? derSequence(field.body) : []).map(derItems);
    const byOid = new Map(all.map((parts) => [derOid(parts[0]), derBody(parts.at(-1), DER.octets)]));
    ensure(byOid.size === all.length, "it has an extension twice");
    return byOid;
  }

  async hasSigned(message, signature, algorithm = this.#keyKind) {
    if (!algorithm || algorithm.name !== this.#keyKind?.name) return false;
    return isSigned({ format: "spki", key: this.publicKey, algorithm: { ...this.#keyKind, ...algorithm } }, message, signature);
  }

  async hasSignedCertificate(other) {
    return Boolean(other.#algorithm) && this.hasSigned(other.#signed, other.#signature, other.#algorithm);
  }

  /** SHA-256, as OpenSSL and browsers show it. */
  async fingerprint() {
    return spellFingerprint(hex(new Uint8Array(await webCrypto().digest("SHA-256", this.der))));
  }
}

const spellFingerprint = (digits) => digits.toUpperCase().match(/../g).join(":");
