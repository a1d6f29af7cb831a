// Restores headers and fragments to the form in which they were recorded and hashed.

const [VIDEO_TRACK, AUDIO_TRACK, VIDEO_TIMESCALE] = [1, 2, 90000];
const [FRAGMENT_BOX, PROOF_BOX, SOURCE_BOX] = [1, 2, 3].map((number) =>
  concat([utf8("holdfast"), unhex("8a1e4f3bb0f100"), [number]]),
);

const hasType = (uuid, type) => equal(uuid.body.subarray(0, 16), type);

function messageIn(uuid, type) {
  ensure(hasType(uuid, type), "its metadata has an unknown type");
  return new Message(uuid.body.subarray(16));
}

function readHeader(bytes) {
  const moov = findBox(bytes, "moov").body;
  const mvex = findBox(moov, "mvex").body;
  const defaults = boxesOfKind(mvex, "trex");
  const [video, audio] = boxesOfKind(moov, "trak").map((trak, index) => {
    ensure(defaults[index], "a track in the header is incomplete");
    const timescale = new Cursor(findBox(trak.body, "mdia", "mdhd").body, 20).uint(4);
    return { trak: trak.whole, trex: defaults[index].whole, timescale };
  });
  const [entry] = readBoxes(findBox(moov, "trak", "mdia", "minf", "stbl", "stsd").body.subarray(8));
  const codec = { avc1: "h264", avc3: "h264", hvc1: "h265", hev1: "h265", mp4v: "mjpeg" }[entry?.kind];
  ensure(codec, "the video track in the header is invalid");
  const [mehd] = boxesOfKind(mvex, "mehd");
  const duration = mehd && new Cursor(mehd.body, 4).uint(8);
  const sets = ifReadable(() => parameterSets(codec, entry)) ?? EMPTY;
  return { bytes, hash: hashOf([bytes]), video, audio, codec, duration, sets };
}

/** The parameter sets as an export inserts them before each keyframe. */
function parameterSets(codec, sampleEntry) {
  if (codec === "mjpeg") return concat([]);
  const [kind, skip] = codec === "h264" ? ["avcC", 5] : ["hvcC", 22];
  const cursor = new Cursor(findBox(sampleEntry.body.subarray(78), kind).body, skip);
  const read = (length) => Array.from({ length }, () => cursor.take(cursor.uint(2)));
  const lists =
    codec === "h264"
      ? [read(cursor.uint(1) & 0x1f), read(cursor.uint(1))]
      : Array.from({ length: cursor.uint(1) }, () => read(cursor.uint(3) & 0xffff));
  return concat(lists.flat().flatMap((set) => [u32(set.length), set]));
}

/** The samples of a `traf` box. Their bytes come from `data`, where keyframes of video begin with `sets`. */
function readSamples(traf, track, data, sets) {
  ensure(new Cursor(findBox(traf.body, "tfhd").body, 4).uint(4) === track, "it has an unexpected track");
  let dts = new Cursor(findBox(traf.body, "tfdt").body, 4).uint(8);
  const trun = new Cursor(findBox(traf.body, "trun").body, 12);
  const samples = [];
  while (trun.rest.length > 0) {
    const [duration, size] = [trun.uint(4), trun.uint(4)];
    const picture = track === VIDEO_TRACK ? { key: !(trun.uint(4) & 0x10000), offset: trun.take(4) } : {};
    ensure(!picture.key || equal(data.take(sets.length), sets), "a keyframe has other parameters than the recording");
    samples.push({ dts, duration, data: data.take(size), ...picture });
    dts += duration;
  }
  return samples;
}

const segmentName = (origin, stream, number) => `segment ${number} of ${stream} in ledger ${origin}`;

/** `front` is the recorded fragment up to its first sample; `mdat` is the exported box with the samples. */
function restoreFragment(header, front, mdat) {
  const boxes = front.subarray(0, -8);
  const data = new Cursor(mdat.body);
  const [video, audio = [], ...others] = boxesOfKind(findBox(boxes, "moof").body, "traf").map((traf, index) =>
    readSamples(traf, index + 1, data, header.sets),
  );
  ensure(video?.length > 0 && others.length === 0 && data.rest.length === 0, "its sample table is invalid");
  // Field numbers are those of FragmentBox in holdfast.proto.
  const info = messageIn(findBox(boxes, "uuid"), FRAGMENT_BOX);
  const [origin, stream] = [hex(info.message(1).bytes(1)), text(info.message(1).bytes(2))];
  const duration = sum(video.map((sample) => sample.duration));
  const measured = [video.length, audio.length, Number(video[0].key), duration];
  ensure(equal([...measured, video[0].dts], [13, 14, 16, 18, 17].map(info.number)), "its metadata contradicts its samples");
  const parts = [front, ...[...video, ...audio].map((sample) => sample.data)];
  const summary = {
    segment: segmentName(origin, stream, info.number(2)),
    number: info.number(3),
    frames: video.length,
    shape: [...measured, info.number(5), totalLength(parts)],
    headerHash: header.hash,
    hash: hashOf(parts),
    framesHash: hashFrames(header.codec, video, audio),
  };
  return { ledger: `${origin}/${stream}`, front, video, audio, duration, summary };
}

/** The hash of a fragment's recorded form, wherever it stands in the file. It proves nothing about the parameter sets. */
function recordedHash(uuid, mdat) {
  const front = messageIn(uuid, SOURCE_BOX).bytes(2);
  const trafs = boxesOfKind(findBox(front.subarray(0, -8), "moof").body, "traf");
  const unskipped = new Cursor(mdat.body);
  const rows = trafs.flatMap((traf, index) => readSamples(traf, index + 1, unskipped, EMPTY));
  const setBytes = Math.floor(unskipped.rest.length / rows.filter((row) => row.key).length);
  const data = new Cursor(mdat.body);
  const samples = rows.map((row) => {
    if (row.key) data.take(setBytes);
    return data.take(row.data.length);
  });
  ensure(data.rest.length === 0, "its sample table is invalid");
  return hashOf([front, ...samples]);
}

function hashFrames(codec, video, audio) {
  const tagged = (tag, parts) => [utf8(tag), u32(totalLength(parts)), ...parts];
  return hashOf([
    ...video.flatMap((sample) => tagged("v", codedSlices(codec, sample.data))),
    ...audio.flatMap((sample) => tagged("a", [sample.data])),
  ]);
}

function codedSlices(codec, sample) {
  if (codec === "mjpeg") return [sample];
  const units = [];
  for (const cursor = new Cursor(sample); cursor.rest.length >= 4; ) {
    const length = cursor.uint(4);
    if (length > cursor.rest.length) break;
    if (length > 0) units.push(cursor.take(length));
  }
  return units.filter(([first]) => (codec === "h264" ? (first & 0x1f) >= 1 && (first & 0x1f) <= 5 : !(first & 0x40)));
}
