// Who has signed an export and its entries, and whether that counts: rule 3 of docs/design/export-proof.md.

/** An entry that arrives within this time after its end was sent while it was recorded. */
const PROMPT_US = 120e6;
/** The longest segment that can be configured. The signer chooses an entry's end, so a later one must not excuse a late arrival. */
const SEGMENT_US_MAX = 600e6;

class SignerCheck {
  findings = [];
  /** The exporter is a trusted node. It takes nothing from a revoked one, so what it has of that came earlier. */
  #nodeVouches = false;

  constructor(proof, authority, trust) {
    this.proof = proof;
    this.authority = authority;
    this.trust = trust;
  }

  /** Returns the report's keys about signers. `pieces` and `records` have their `signer` and `receipt`. */
  async run(documentSigner, pieces, records) {
    const { proof, findings } = this;
    const exporter = documentSigner === FORGED ? null : await this.authority.describe(documentSigner);
    this.#nodeVouches = exporter?.kind === "node" && exporter.authority !== null && !exporter.revoked;
    if (!exporter || records.length < proof.gap_entries.length) findings.push(["forged", periodOf(proof)]);
    if (exporter?.authority === null) findings.push(["foreign", periodOf(proof)]);
    const footage = [];
    for (const piece of pieces) {
      const signatures = await this.#signatures(piece);
      if (!signatures) continue;
      signatures.doubts.forEach((kind) => findings.push([kind, piece.period]));
      addFootage(footage, this.#footage(piece, signatures));
    }
    const gap_signers = await this.#gapSigners(records);
    proof.gaps.forEach((gap, index) => {
      if (exporter && this.trust.refusesAsRevoked(exporter) && !gap_signers[index]) findings.push(["revoked", periodOf(gap)]);
    });
    const signers = [exporter, ...gap_signers, ...footage.flatMap((part) => [part.signer, part.received?.by])];
    const authorities = [...new Set(signers.flatMap((signer) => signer?.authority ?? []))].sort();
    const exported = exporter && { at_us: null, user: null, case: null, ...proof.exported, signer: exporter };
    const { untrusted } = this.authority;
    const namesUntrusted = untrusted.length > 0 && findings.some(([kind]) => kind === "foreign");
    return { authorities, exported, footage, gap_signers, ...(namesUntrusted && { untrusted_authorities: untrusted }) };
  }

  /** Undefined if the entry's own signature is forged. `received` is null unless the receipt counts. */
  async #signatures(placed) {
    const { receipt, period } = placed;
    if (placed.signer === FORGED || receipt === FORGED) this.findings.push(["forged", period]);
    if (placed.signer === FORGED) return undefined;
    const by = receipt && receipt !== FORGED && (await this.authority.describe(receipt));
    const counts = by && by.authority !== null && (!by.revoked || this.#nodeVouches);
    const end = Math.min(placed.entry?.to ?? period[1], period[0] + SEGMENT_US_MAX);
    const late = counts && receipt.at - end > PROMPT_US;
    const early = counts && period[1] - receipt.at > PROMPT_US;
    const received = counts ? { by, first_us: receipt.at, last_us: receipt.at, late, early } : null;
    if (!placed.signer) return { signer: null, received, doubts: ["unsigned"] };
    const signer = await this.authority.describe(placed.signer);
    return { signer, received, doubts: this.trust.doubts(signer, received !== null) };
  }

  #footage({ period: [from_us, to_us], entry }, { signer, received }) {
    const roles = {
      site: signer?.name === this.proof.site ? "recorder" : "other_site",
      node: entry.isSalvage ? "salvage" : "standby",
    };
    return { from_us, to_us, role: signer ? roles[signer.kind] : "unsigned", recovered: entry.isRecovered, signer, received };
  }

  async #gapSigners(records) {
    const byCause = new Map(records.map(({ cause }) => [cause, []]));
    for (const placed of records) {
      const signatures = await this.#signatures(placed);
      if (signatures?.doubts.length === 0) byCause.get(placed.cause).push({ period: placed.period, signer: signatures.signer });
    }
    const covered = new Map([...byCause].map(([cause, signed]) => [cause, new Periods(signed.map(({ period }) => period))]));
    return this.proof.gaps.map((gap) => {
      if (!covered.get(gap.cause)?.covers(periodOf(gap))) return null;
      return byCause.get(gap.cause).find(({ period: [from, to] }) => from < gap.to_us && gap.from_us < to).signer;
    });
  }
}

/** Appends it, or extends the last period if it continues that. */
function addFootage(all, next) {
  const last = all.at(-1);
  const source = ({ role, recovered, signer, received }) =>
    JSON.stringify([role, recovered, signer, received?.by, received?.late, received?.early]);
  if (!last || next.from_us > last.to_us || source(last) !== source(next)) {
    all.push(next);
    return;
  }
  last.from_us = Math.min(last.from_us, next.from_us);
  last.to_us = Math.max(last.to_us, next.to_us);
  if (!last.received) return;
  last.received.first_us = Math.min(last.received.first_us, next.received.first_us);
  last.received.last_us = Math.max(last.received.last_us, next.received.last_us);
}
