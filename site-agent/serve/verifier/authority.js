// What is trusted: an installation's roots and revocations, fingerprints of roots, and recorders' keys. They are read as
// people save and paste them, like wire/input does.

const AUTHORITY_BYTES_MAX = 4 << 20;
/** In a document. Each is tried for each signer. */
const ROOTS_MAX = 16;
const BLANKS = /[\s\u00ad\u200b-\u200f\u202a-\u202e\u2060\u2066-\u2069]/g;

const REVOCATIONS = record({
  sites: optional(mapOf(spelled(SLUG), optional(integer)), new Map()),
  nodes: optional(list(string), []),
  issuers: optional(mapOf(identifier, list(identifier)), new Map()),
});

function savedText(bytes) {
  const [first, second] = bytes;
  const isLittle = first === 0xff && second === 0xfe;
  const isBig = first === 0xfe && second === 0xff;
  return new TextDecoder(isLittle ? "utf-16le" : isBig ? "utf-16be" : "utf-8").decode(bytes);
}

/** Sections may be indented or on one line. One that is commented out doesn't count, and one that is cut off has no body. */
function pemSections(pem) {
  let [before, ...pieces] = pem.replaceAll("\\r", "\r").replaceAll("\\n", "\n").split("-----BEGIN ");
  return pieces.flatMap((piece) => {
    const [label] = piece.split("-----", 1);
    const [rest, endLine] = [piece.slice(label.length + 5), `-----END ${label}-----`];
    const end = rest.indexOf(endLine);
    const margin = before.split(/[\r\n]/).at(-1);
    before = end < 0 ? rest : rest.slice(end + endLine.length);
    if (!/^"*$/.test(margin.replace(BLANKS, ""))) return [];
    return [{ label, body: end < 0 ? undefined : rest.slice(0, end).replace(BLANKS, "") }];
  });
}

/** The file for `holdfast verify --ca`. An error continues the file's name. */
function readAuthority(bytes) {
  ensure(bytes.length <= AUTHORITY_BYTES_MAX, "is too long for a file with certificates: is it the right file?");
  const sections = pemSections(savedText(bytes));
  const all = (label, what, read) =>
    sections
      .filter((section) => section.label === label)
      .map(({ body }) => {
        const content = ifReadable(() => read(Uint8Array.from(atob(string(body)), (byte) => byte.charCodeAt(0))));
        ensure(content, `has ${what} that is cut off or damaged: get the file again`);
        return content;
      });
  const binary = sections.length === 0 && ifReadable(() => new Certificate(bytes));
  const roots = binary ? [binary] : all("CERTIFICATE", "a certificate", (der) => new Certificate(der));
  ensure(roots.length > 0, "contains no certificate: is it the right file?");
  const revocations = all("HOLDFAST REVOCATIONS", "a list of revocations", (json) => REVOCATIONS(JSON.parse(text(json))));
  return { roots, revocations };
}

/** Values of 64 hex digits, in any case and with any separators. A label such as `SHA256 Fingerprint=` is skipped. */
function readHexValues(typed, what) {
  const lines = typed.normalize("NFKC").toLowerCase().split("\n");
  const values = lines.map((line) => line.split("=").at(-1).replaceAll("sha256:", "")).join("");
  const digits = values.replace(BLANKS, "").replace(/[-\u2010-\u2015:,;.\\"'`“”„‘’«»<>]/g, "");
  const isValid = /^(?:[0-9a-f]{64})*$/.test(digits) && (digits !== "" || typed.trim() === "");
  ensure(isValid, `This is not ${what}, which has 64 digits and letters from A to F.`);
  return digits.match(/.{64}/g) ?? [];
}

const readFingerprints = (typed) => readHexValues(typed, "a fingerprint").map(spellFingerprint);
const readRecorderKeys = (typed) => readHexValues(typed, "a recorder's key");

/** What the verifier knows from elsewhere than the file. */
class Trust {
  /** @param {{ authority?: { roots: Certificate[], revocations: object[] } | null, fingerprints?: string[], recorderKeys?: string[], isNeverStolen?: boolean }} given */
  constructor({ authority = null, fingerprints = [], recorderKeys = [], isNeverStolen = false } = {}) {
    this.authority = authority;
    this.fingerprints = fingerprints;
    this.recorderKeys = recorderKeys;
    this.isNeverStolen = isNeverStolen;
    this.namesAuthority = authority !== null || fingerprints.length > 0;
    this.isGiven = this.namesAuthority || recorderKeys.length > 0;
  }

  /** A replaced machine is revoked like a stolen one, so the reader can vouch for a named key. */
  refusesAsRevoked(signer) {
    return signer.revoked && !(this.isNeverStolen && this.recorderKeys.includes(signer.key));
  }

  /** Each reason why a valid signature doesn't count. */
  doubts(signer, hasReceipt) {
    const doubts = [];
    if (signer.authority === null) doubts.push("foreign");
    if (this.refusesAsRevoked(signer) && !hasReceipt) doubts.push("revoked");
    if (this.recorderKeys.length > 0 && !this.recorderKeys.includes(signer.key)) doubts.push("other_key");
    return doubts;
  }

  /** The trusted roots, and all revocations. */
  async authorityFor(proof) {
    const read = proof.authority !== null && ifReadable(() => readAuthority(utf8(proof.authority)));
    const stated = read && read.roots.length <= ROOTS_MAX ? read : { roots: [], revocations: [] };
    const roots = [...(this.authority?.roots ?? [])];
    const untrusted = [];
    for (const root of stated.roots) {
      if (!this.namesAuthority || this.fingerprints.includes(await root.fingerprint())) roots.push(root);
      else if (!roots.some((given) => equal(given.der, root.der))) untrusted.push(await root.fingerprint());
    }
    return new Authority(roots, [...(this.authority?.revocations ?? []), ...stated.revocations], untrusted);
  }
}

class Authority {
  #rootOf = new Map();

  /** `untrusted` are the fingerprints of the document's other roots. */
  constructor(roots, revocations, untrusted) {
    this.roots = roots;
    this.revocations = revocations;
    this.untrusted = untrusted;
  }

  /** A signer as the report has it. */
  async describe({ chain, key }) {
    if (!this.#rootOf.has(chain)) this.#rootOf.set(chain, await this.#findRoot(chain));
    const authority = this.#rootOf.get(chain);
    return { kind: chain.kind, name: chain.name, key, authority, revoked: authority !== null && this.#hasRevoked(chain) };
  }

  async #findRoot({ topmost }) {
    for (const root of this.roots) {
      if (await root.hasSignedCertificate(topmost)) return root.fingerprint();
    }
    return null;
  }

  #hasRevoked({ kind, name, own, fingerprint, issuers }) {
    return this.revocations.some((revoked) => {
      const isOld = revoked.sites.has(name) && own.issued <= (revoked.sites.get(name) ?? Infinity);
      const isNamed = kind === "node" ? revoked.nodes.includes(name) : isOld;
      return isNamed || issuers.some((issuer) => revoked.issuers.get(issuer)?.includes(fingerprint) === false);
    });
  }
}
