// Who has made a signature. docs/design/signatures.md has the bytes that are signed. The names in a valid signature prove
// nothing until an authority vouches for them.

const [CERTIFICATES_MAX, CERTIFICATE_BYTES_MAX] = [4, 4096];
/** In place of the machine, for a signature that can't be read or doesn't match. */
const FORGED = Symbol("forged");

const blake3 = (bytes) => unhex(hashOf([bytes]));
const keyDigest = (certificate) => hashOf([certificate.publicKey]).slice(0, 32);

/** The site or hub node that a certificate belongs to, by the rules of wire/src/transport/names.rs. */
function holderOf({ dnsNames }) {
  const isOurs = (name) => /(^hub|\.site|\.gateway|\.hub)\.holdfast\.internal$/i.test(name);
  const isHub = (name) => name.toLowerCase() === "hub.holdfast.internal";
  const [own, other] = dnsNames.filter((name) => isOurs(name) && !isHub(name));
  const [, name, suffix] = /^([^.]*)\.(site|hub)\.holdfast\.internal$/i.exec(own ?? "") ?? [];
  const kind = suffix?.toLowerCase() === "hub" ? "node" : "site";
  ensure(!other && dnsNames.some(isHub) === (kind === "node"), "it belongs to more than one machine");
  return { kind, name: spelled(SLUG)(name) };
}

async function readChain(ders) {
  const isShort = ders.length <= CERTIFICATES_MAX && ders.every((der) => der.length <= CERTIFICATE_BYTES_MAX);
  ensure(isShort && ders.length > 0, "it has too many or too long certificates");
  const certificates = ders.map((der) => new Certificate(der));
  const [own, ...issuers] = certificates;
  const { kind, name } = holderOf(own);
  for (const [index, issuer] of issuers.entries()) {
    ensure(issuer.isAuthority && (await issuer.hasSignedCertificate(certificates[index])), "its chain is broken");
  }
  const parts = [u64(own.issued), unhex(keyDigest(own)), utf8(`${kind} ${name}`)];
  const fingerprint = hashOf(parts, Blake3.deriveKey("holdfast 2026-12 fingerprint of a machine v1")).slice(0, 32);
  return { kind, name, own, fingerprint, issuers: issuers.map(keyDigest), topmost: certificates.at(-1) };
}

/** Each method gives `{ chain, key }` or FORGED. It only throws if the browser can't tell. */
class SignatureCheck {
  /** Thousands of signatures have the same certificates. */
  #chains = new Map();

  constructor(proof) {
    this.proof = proof;
  }

  /** Null for an unsigned entry. */
  entry(placed) {
    return this.#unlessForged(async () => {
      const signature = new Message(placed.bytes).bytes(ENTRY.signature);
      if (signature.length === 0) return null;
      const field = writeBytesField(ENTRY.signature, signature);
      ensure(equal(placed.bytes.subarray(-field.length), field), "the signature is not last");
      return this.#verify("holdfast entry v1", this.#place(placed, placed.bytes.subarray(0, -field.length)), signature);
    });
  }

  /** With the time as `at`. Null without a receipt. */
  receipt(placed) {
    return this.#unlessForged(async () => {
      if (placed.listed.receipt === null) return null;
      const receipt = new Message(unhex(placed.listed.receipt));
      const at = integer(receipt.number(1));
      const content = concat([this.#place(placed, placed.bytes), u64(at)]);
      const node = await this.#verify("holdfast receipt v1", content, concat(receipt.list(2)));
      ensure(node.chain.kind === "node", "only hub nodes sign receipts");
      return { ...node, at };
    });
  }

  document(payload) {
    return this.#unlessForged(async () => {
      const [line, end] = [documentLine(payload), utf8(`,"signature":"${this.proof.signature}"}`)];
      ensure(equal(line.subarray(-end.length), end), "the signature is not last");
      return this.#verify("holdfast export v1", blake3(line.subarray(0, -end.length)), unhex(this.proof.signature));
    });
  }

  #place({ listed, headBefore }, entry) {
    const names = utf8(`${this.proof.site}\0${this.proof.stream}\0`);
    return concat([names, unhex(listed.origin), u64(listed.seq), unhex(chainHash(headBefore, entry))]);
  }

  async #unlessForged(check) {
    try {
      return await check();
    } catch (error) {
      if (error instanceof NoCryptography) throw error;
      return FORGED;
    }
  }

  async #verify(label, content, encoded) {
    const signature = new Message(encoded);
    const [value, key, keyValue] = [1, 3, 4].map(signature.bytes);
    const name = signature
      .list(2)
      .map((der) => hashOf([der]))
      .join();
    if (!this.#chains.has(name)) this.#chains.set(name, readChain(signature.list(2)));
    const chain = await this.#chains.get(name);
    const message = concat([utf8(`${label}\0`), blake3(chain.own.der), blake3(key), content]);
    ensure(await chain.own.hasSigned(message, value), "it doesn't match");
    if (key.length === 0 && keyValue.length === 0) return { chain, key: null };
    ensure(await isSigned({ format: "raw", key, algorithm: { name: "Ed25519" } }, message, keyValue), "it doesn't match");
    return { chain, key: hex(key) };
  }
}
