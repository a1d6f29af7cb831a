// The report in words, for readers who know nothing about Holdfast. A section is a title, rows of a name and a text, and a
// note. The texts contain what the file's author wrote.

const RECORDER_KINDS = {
  site: "The site's recorder",
  standby: "The hub's standby",
  partner: "A partner site",
  card: "The camera's card",
};

const INCOMPLETE = "not complete yet at the time of the export";
const GAP_STATES = new Map([
  ["at_site", "recorded, but only at the site"],
  ["elsewhere", "on a hub node that was down"],
  ["not_chosen", "only from a recorder that wasn't chosen"],
  ["undecodable", "recorded, but cut off from its keyframe"],
  ["tail", INCOMPLETE],
  ["arriving", INCOMPLETE],
  ["pending", INCOMPLETE],
]);

const LIMITS = [
  "A signature shows which machine vouches for the footage. It doesn't show that the camera saw a real scene, or that the machine was honest when it signed.",
  "Times are those of the recorder's and the hub's clocks. The footage existed no later than a hub received it.",
  "The person and the case are stated by the machine that exported the file.",
];

const NAME_THE_KEY =
  "Or ask the operator for a fresh ca.pem and the key of the site's own recorder, and enter both in verify.html.";
const MAY_BE_REPLACED = "A machine is also revoked when it is replaced. Only the operator knows whether this one was stolen.";

/** With the offset from UTC, so that an hour that occurs twice is unambiguous. */
function localTime(micros, minutes = -new Date(micros / 1000).getTimezoneOffset() || 0) {
  const offset = [Math.abs(minutes) / 60, Math.abs(minutes) % 60].map((part) => String(Math.floor(part)).padStart(2, "0"));
  return `${utc(micros + minutes * 60e6)}${minutes < 0 ? "-" : "+"}${offset.join(":")}`;
}

const capitalized = (words) => words.charAt(0).toUpperCase() + words.slice(1);

function machineName({ kind, name, authority, revoked }) {
  const doubt = authority === null ? " (so it claims: the authority doesn't know it)" : revoked ? " (key revoked)" : "";
  return `${kind === "node" ? "hub node" : "site"} ${name}${doubt}`;
}

function recordedBy({ role, recovered, signer }) {
  if (role === "unsigned") return "Unsigned: nothing proves who recorded it.";
  const machine = machineName(signer);
  if (recovered) return `Entered later by ${machine}, from a file that it found on its disk.`;
  return {
    recorder: `Recorded and signed by the recorder of ${machine}.`,
    standby: `Recorded and signed by the standby on ${machine}.`,
    salvage: `Received by the hub, not signed by the recorder; signed by ${machine}.`,
    other_site: `Signed by ${machine}, as a partner or host, not by the site's own recorder.`,
  }[role];
}

class Wording {
  /** `at` writes a time with its zone. */
  constructor(report, trust, at) {
    this.report = report;
    this.trust = trust;
    this.at = at;
  }

  #period({ from_us, to_us }) {
    return `${this.at(from_us)} to\n${this.at(to_us)}`;
  }

  /** The file names another installation than one that was typed. */
  get fingerprintDiffers() {
    const { untrusted_authorities = [], authorities } = this.report;
    return untrusted_authorities.length > 0 && this.trust.fingerprints.some((typed) => !authorities.includes(typed));
  }

  get hasCaveats() {
    return this.#caveats().length > 0;
  }

  /** A heading, and sentences below it. */
  verdict() {
    const [heading, ...sentences] = this.#outcome();
    return { heading, sentences: [...sentences, ...(this.report.ok ? this.#caveats() : [])] };
  }

  #outcome() {
    const { verdict, format, exported, keys_checked, signatures_not_checked } = this.report;
    const intact = "Pictures, sound, times and order match the log in the file.";
    if (this.report.problems[0] === VIEWING_COPY) {
      return ["✕ A viewing copy, not evidence", "It was converted for watching, and proves nothing. Check the original beside it."];
    }
    if (this.fingerprintDiffers) {
      const hasOtherFaults = this.report.findings.some(({ kind }) => kind !== "foreign" && failsCheck(kind, this.trust));
      return [
        "✕ The fingerprint that you typed differs from the file's",
        "So the check has failed. Look for a typing mistake, or ask the sender for the fingerprint again.",
        "If you typed it correctly, the file is not from that sender: don't rely on it.",
        ...(hasOtherFaults ? ["The file has other faults too, which no typing mistake explains."] : []),
      ];
    }
    if (verdict === "failed") {
      const mayHaveBroken = this.report.intact && this.report.findings.some(({ kind }) => kind === "revoked");
      const advice = mayHaveBroken ? [MAY_BE_REPLACED] : [];
      return ["✕ Failed the check", "Don't rely on this file as it is. What is wrong is listed below.", ...advice];
    }
    if (verdict === "masked") {
      return ["A masked copy, not the original", "Parts of its pictures are painted over, and it has no sound.", this.#maker()];
    }
    if (verdict === "verified") {
      const signed = keys_checked
        ? "the given recorder's key signed them"
        : "a machine of the given installation signed them, and its hub received them";
      return ["✓ Verified", `Pictures, sound, times and order are unchanged since ${signed}.`];
    }
    if (verdict === "unconfirmed") {
      return [
        "Intact, not confirmed by a hub",
        "Pictures, sound, times and order are unchanged since a present or former machine of the given installation signed them.",
        "No hub confirms that it received some or all of it. That is normal while a site's line is down, but a stolen recorder or another site could also have signed it.",
        `Ask for a new export once the site has reached its hub. ${NAME_THE_KEY}`,
      ];
    }
    if (verdict === "unchecked" && keys_checked) {
      return [
        "Intact, authority not checked",
        "Pictures, sound, times and order are unchanged since the given recorder's key signed them.",
        "The names of the site, the hub and the exporter are not proven. Give the installation's certificate or fingerprint to check them.",
      ];
    }
    if (verdict === "unchecked") {
      const why = signatures_not_checked
        ? `No signature was checked: ${signatures_not_checked}. Open this page from a file in a current browser, or use “holdfast verify”.`
        : "It is signed, but a forger could have made these signatures. Give the installation's certificate or fingerprint to check them.";
      return ["Intact, signer not checked", intact, why];
    }
    const older = `Pictures and sound match the log in the file. Its older format ${format} proves less: see “Not proven”.`;
    const unsigned = `Nothing proves who recorded ${exported ? "the times that are listed as unsigned" : "it"}.`;
    const cause = "Earlier versions of Holdfast don't sign, but a forger can also remove signatures.";
    return ["Intact, unsigned", format < PROOF_FORMAT ? older : intact, `${unsigned} ${cause}`];
  }

  /** What is proven about the maker of a masked copy. */
  #maker() {
    const { authority_checked, signatures_not_checked } = this.report;
    if (!authority_checked) {
      return `Its maker was not checked: ${signatures_not_checked ?? "that takes the installation's certificate or fingerprint"}.`;
    }
    if (isConfirmed(this.report)) return "It is unchanged since a machine of the given installation made and signed it.";
    return `It is unchanged since a site's machine made and signed it, but no hub vouches for that machine. Ask for a copy that the hub has made. ${NAME_THE_KEY}`;
  }

  #caveats() {
    const { findings, footage, gaps, verdict, keys_checked } = this.report;
    const has = (wanted) => findings.some(({ kind }) => kind === wanted);
    const clockWas = (wanted) => (this.report.clock ?? []).some(({ state }) => state === wanted);
    return [
      [clockWas("measured"), "Some or all of it is dated by a wrong clock: see “The recorder's clock”."],
      [clockWas("unknown"), "The true time of some or all of it is unknown: see “The recorder's clock”."],
      [gaps.some((gap) => gap.state === "elsewhere"), "It is INCOMPLETE: a hub node was down when it was exported."],
      [Boolean(this.report.other_devices), "Some or all of it is from another device than the camera."],
      [has("revoked"), "A revoked key signed a part."],
      [has("foreign"), "A part is signed under another authority."],
      [footage.some((part) => part.role === "other_site"), "Another site signed a part."],
      [verdict !== "unconfirmed" && footage.some((part) => !part.received), "Some or all of it is not confirmed by a hub."],
      [
        keys_checked && footage.some((part) => !part.received && part.signer?.revoked),
        "A REVOKED key signed a part, which counts only on your word that its machine was never stolen.",
      ],
      [footage.some((part) => part.received?.late), "Some or all of it reached the hub late."],
      [footage.some((part) => part.received?.early), "Some or all of it is dated after it reached the hub."],
      [has("left_out"), "Recorded footage is left out."],
      [has("repeated"), "Some footage is in the file twice."],
    ].flatMap(([applies, caveat]) => (applies ? [caveat] : []));
  }

  /** What a failed file says about itself isn't shown as fact. */
  sections(file) {
    const { ok, problems, problems_more, findings } = this.report;
    const rows = findings.map((finding) => [this.#period(finding), capitalized(FINDINGS[finding.kind])]);
    const more = problems_more > 0 ? `And ${problems_more} more.` : "";
    // The check writes its problems before a time zone is chosen.
    const inZone = (problem) =>
      problem.replace(/(\d{4}-\d\d-\d\d) ([\d:.]{12}) UTC/g, (_, day, time) => this.at(Date.parse(`${day}T${time}Z`) * 1000));
    const details = ok ? this.#details() : [{ title: "Technical details", items: problems.map(inZone), note: more }];
    const [found, compared] = [[{ title: "Findings", rows }, this.#file(file), ...details], [this.#untrusted(), this.#check()]];
    return this.fingerprintDiffers ? [...compared, ...found] : [...found, ...compared];
  }

  /** A mistyped fingerprint looks like a forgery, so the reader needs something to compare. */
  #untrusted() {
    const rows = (this.report.untrusted_authorities ?? []).map((root) => ["Installation (SHA-256)", root]);
    const note =
      "That isn't what was given. Ask the operator for the fingerprint again. Copying this one into the form proves nothing.";
    return { title: "What the file says it is from", rows, note, isCode: true };
  }

  #file({ name, size }) {
    const { ok, stream, frames, clock_offset_us } = this.report;
    const rows = [["File", `${name}, ${size} bytes`]];
    if (ok) rows.push(["Site, camera and stream", stream], ["Footage", `${this.#period(this.report)}, ${frames} frames`]);
    if (ok && clock_offset_us) {
      const offset = `${Math.abs(clock_offset_us / 1e6).toFixed(3)} s ${clock_offset_us > 0 ? "ahead" : "behind"}`;
      rows.push(["Clock", `The recorder's clock was ${offset}; times are the hub's`]);
    }
    return { title: "What was checked", rows };
  }

  #details() {
    const { report } = this;
    const timed = (all, describe) => all.map((one, index) => [this.#period(one), describe(one, index)]);
    const claimed = report.authority_checked
      ? ""
      : "These names are only what the file says, since the installation wasn't checked.";
    const hasChoice = report.recorders.length > 1 || report.chosen_recorder !== null;
    const losses = report.frames_lost.map(([from_us, to_us]) => ({ from_us, to_us }));
    return [
      { title: "What its maker states", rows: this.#masked() },
      { title: "The recorder's clock", rows: timed(report.clock ?? [], (part) => this.#clock(part)) },
      {
        title: "From another device than the camera",
        rows: timed(report.other_devices ?? [], ({ found, expected }) => `Its serial number is ${found} instead of ${expected}.`),
      },
      {
        title: "Who recorded it",
        rows: timed(report.footage, (part) => `${recordedBy(part)}\n${this.#received(part)}`),
        note: claimed,
      },
      { title: "Who exported it", rows: this.#exported(), note: claimed },
      {
        title: "Requested, but not in the file",
        rows: timed(report.gaps, (gap, index) => this.#gap(gap, report.gap_signers[index])),
      },
      { title: "From other sources", rows: timed(report.sources ?? [], (source) => this.#source(source)) },
      {
        title: "Recorders of this time, as the exporter lists them",
        rows: hasChoice ? timed(report.recorders, this.#recorder) : [],
      },
      { title: "Recorded twice", rows: timed(report.conflicts, () => "The file contains one of the two recordings.") },
      { title: "Frames lost between camera and recorder", rows: timed(losses, () => "The picture may be damaged.") },
      { title: "Not proven", items: report.unproven },
      this.#fingerprints(),
      { title: "What signatures don't prove", items: report.exported ? LIMITS : [] },
    ];
  }

  #masked() {
    if (!this.report.masked) return [];
    const { masking, original_check } = this.report.masked;
    const hidden = masking.mode === "hide" ? "What is inside the boxes" : "All but what is inside the boxes";
    return [["Hidden", hidden], ["Boxes", String(masking.masks?.length)], ["Check of the original", original_check]];
  }

  #clock({ state, true_from_us: from, true_to_us: to }) {
    if (state === "unchecked") return "Dated by the recorder's own clock, which the hub had not checked yet.";
    if (state === "measured" && from !== null && to !== null) {
      return `The clock was wrong. The true time is\n${this.#period({ from_us: from, to_us: to })}.`;
    }
    const unknown = "The true time is unknown: the recorder was switched off before the hub had checked its clock.";
    if (to === null) return unknown;
    return `${unknown} It was recorded ${from === null ? "before" : `between ${this.at(from)} and`} ${this.at(to)}.`;
  }

  #received({ received, role, signer }) {
    if (!received) return "Not confirmed by a hub.";
    const { by, first_us, last_us, late, early } = received;
    const exactly = first_us === last_us ? `at ${this.at(first_us)}` : `from ${this.at(first_us)} to ${this.at(last_us)}`;
    // A node waits for the recorder before it signs what it has salvaged.
    const when = role === "salvage" ? `no later than ${this.at(last_us)}` : exactly;
    const lines = [`Received by ${machineName(by)} ${when}${signer?.revoked ? ", before it knew of the key's revocation" : ""}.`];
    const doubt = "That is normal after an outage, but footage that was made up afterwards would also arrive late.";
    if (late) lines.push(`LATE: more than 2 minutes after it was recorded. ${doubt}`);
    if (early) lines.push("EARLY: more than 2 minutes before its own date. A clock was wrong, or the footage was made beforehand.");
    return lines.join("\n");
  }

  #exported() {
    if (!this.report.exported) return [];
    const { at_us, user, case: declared, signer } = this.report.exported;
    return [
      ["Machine", capitalized(machineName(signer))],
      ["Time", at_us === null ? null : this.at(at_us)],
      ["Person", user],
      ["Case", declared?.number],
      ["Reason", declared?.reason],
      ["Note", signer.revoked && "The exporter's key has been revoked, so who exported it and when is not proven."],
    ].filter(([, value]) => value);
  }

  #gap({ cause, state, detail }, signer) {
    const source = signer ? `Signed by ${machineName(signer)}.` : "Stated by the exporter only.";
    // The detail is the exporter's even if the cause is signed, and mustn't pass for this page's words.
    const remark = detail ? `\nThe exporter's remark: “${detail.replace(/\s+/g, " ")}”` : "";
    return `${source} Cause: ${GAP_STATES.get(state) ?? (cause ?? state).replace(/[_\s]+/g, " ")}.${remark}`;
  }

  #source({ source, time_error_us }) {
    return source === "card"
      ? `From the camera's card, times within ${Math.ceil(time_error_us / 1000) / 1000} s`
      : "From the partner";
  }

  #recorder({ kind, machine, origin, chosen }) {
    return `${RECORDER_KINDS[kind]}${machine ? `, ${machine}` : ""}, run ${origin}${chosen ? ", chosen for this export" : ""}`;
  }

  #fingerprints() {
    const { authorities, authority_checked, footage, heads, verdict } = this.report;
    // The key in any other file may be a thief's, and whoever copied it into the form would prove that file with itself.
    const proven = verdict === "verified" ? footage : [];
    const keys = new Map(proven.flatMap(({ signer }) => (signer?.key ? [[signer.key, signer.name]] : [])));
    const rows = [
      ...authorities.map((root) => ["Installation (SHA-256)", root]),
      ...[...keys].map(([key, name]) => [`Key of recorder ${name}`, key]),
      ...heads.map(({ head, seq, origin }) => ["Recording log", `${head}\nafter entry ${seq} of ${origin}`]),
    ];
    const ofLog = "To rule out that the whole log was forged, ask the operator to export the same range again, and compare.";
    const ofRoot =
      "Every fingerprint of an installation has to be the operator's. Copying one from here into the form proves nothing.";
    const note = verdict === "unsigned" ? ofLog : authority_checked || authorities.length === 0 ? "" : ofRoot;
    return { title: "Fingerprints", rows, note, isCode: true };
  }

  #check() {
    const { authority, fingerprints, recorderKeys, isNeverStolen, isGiven } = this.trust;
    const rows = [
      ["Certificate file", authority?.description],
      ["Fingerprint", fingerprints.join("\n")],
      ["Recorder's key", recorderKeys.join("\n")],
      ["Your word", isNeverStolen && recorderKeys.length > 0 && "These recorders were never stolen."],
      ["Nothing", !isGiven && "No certificate, fingerprint or key was given."],
    ];
    return { title: "What it was checked against", rows: rows.filter(([, value]) => value) };
  }
}
