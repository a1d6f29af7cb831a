// Follows the page's script in Node.js. Answers each line with a request by a line with the report and its words.

(async () => {
  const read = require("fs").readFileSync;
  const cryptography = globalThis.crypto;
  for await (const line of require("readline").createInterface({ input: process.stdin })) {
    const { video, ca, fingerprints, keys, is_never_stolen, without_cryptography } = JSON.parse(line);
    Object.defineProperty(globalThis, "crypto", { value: without_cryptography ? {} : cryptography, configurable: true });
    let trust;
    try {
      const authority = ca && { description: "ca.pem", ...readAuthority(Uint8Array.from(ca)) };
      const typed = { fingerprints: readFingerprints(fingerprints), recorderKeys: readRecorderKeys(keys) };
      trust = new Trust({ authority, ...typed, isNeverStolen: is_never_stolen });
    } catch (error) {
      console.log(JSON.stringify({ report: null, words: error.message }));
      continue;
    }
    const file = new Blob([read(video)]);
    const report = await verifyExport(file, trust);
    const wording = new Wording(report, trust, utc);
    const sections = wording.sections({ name: "video.mp4", size: file.size });
    const shown = sections.filter(({ rows = [], items = [] }) => rows.length + items.length > 0);
    const texts = shown.map(({ title, rows = [], items = [], note = "" }) => [title, rows, items, note]);
    console.log(JSON.stringify({ report, words: [Object.values(wording.verdict()), texts].flat(Infinity).join("\n") }));
  }
})();
