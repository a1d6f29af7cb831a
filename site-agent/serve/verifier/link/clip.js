// One video of the page: when its pictures were recorded, its frames, and why it doesn't play.

/** Keeps a position inside the last frame before a gap or the end. */
const LAST_FRAME_US = 8000;

/** Writes a time in the zone of the case, whatever the browser's is. */
const caseTime = (() => {
  const timeZone = document.querySelector("main").dataset.zone;
  const format = ifReadable(() => new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" }));
  return (micros) => {
    const [, sign, hours, minutes] = /GMT(.)(\d\d):(\d\d)/.exec(ifReadable(() => format.format(micros / 1000))) ?? [];
    const offset = (sign === "+" ? 1 : -1) * (60 * Number(hours) + Number(minutes));
    return offset ? localTime(micros, offset) : utc(micros);
  };
})();

/** `times` are those of the API: where the video begins, and where its time jumps. */
function timeAtPosition(times, seconds) {
  const { position_ms, at_us } = times.findLast((time) => time.position_ms <= seconds * 1000) ?? times[0];
  return at_us + (seconds * 1000 - position_ms) * 1000;
}

/** A time in a gap gets the first picture after it. */
function positionOfTime(times, micros) {
  const index = times.findLastIndex((time) => time.at_us <= micros);
  if (index < 0) return 0;
  const { position_ms, at_us } = times[index];
  return Math.min(position_ms + (micros - at_us) / 1000, times[index + 1]?.position_ms ?? Infinity) / 1000;
}

function button(text, onclick) {
  return Object.assign(element("button", text), { className: "btn", type: "button", onclick });
}

function explainFailures(camera, video) {
  const place = camera.querySelector(".unplayable");
  const resume = (seconds) => {
    video.load();
    video.currentTime = seconds;
    video.play().catch(() => {});
  };
  const explain = async () => {
    const [seconds, isNetwork] = [video.currentTime, video.error?.code === MediaError.MEDIA_ERR_NETWORK];
    // A browser reports a refusal like a format that it doesn't know.
    const refusal = await fetchPart(video.src, 0, 1).then(
      () => isNetwork && "the connection broke off",
      (error) => error.message,
    );
    const why = refusal
      ? `The video can't be loaded: ${refusal}.`
      : "This browser can't play this video. Download the original, and open it in a player such as VLC.";
    place.replaceChildren(
      element("p", why),
      refusal ? button("Try again", () => resume(seconds)) : "",
    );
  };
  video.addEventListener("error", explain);
  // Without a decoder for its pictures, a browser may play just the sound.
  video.addEventListener("loadeddata", () => (video.videoWidth ? place.replaceChildren() : explain()));
  if (video.error || (video.readyState >= video.HAVE_CURRENT_DATA && !video.videoWidth)) explain();
}

/** A seekable file has its index after its one `mdat`. A file of an early release has none, and gives no frames. */
async function loadFrames(address) {
  const numberAt = async (start, end) => (await fetchPart(address, start, end)).reduce((number, byte) => number * 256 + byte, 0);
  const start = 28 + (await numberAt(36, 44));
  return framesOfIndex(await fetchPart(address, start, start + (await numberAt(start, start + 4))));
}

class Clip {
  /** Known after `loadIndex`. */
  index;
  #loading;

  /** @param {HTMLElement} section */
  constructor(section) {
    this.section = section;
    this.figure = section.querySelector("figure");
    this.video = section.querySelector("video");
    this.from = Number(section.dataset.from);
    this.to = Number(section.dataset.to);
    const times = JSON.parse(this.figure.dataset.times);
    this.hasTimes = times.length > 0;
    this.times = this.hasTimes ? times : [{ position_ms: 0, at_us: this.from }];
    const frame = Object.assign(element("div"), { className: "frame" });
    this.video.replaceWith(frame);
    frame.append(Object.assign(this.video, { controls: false, muted: true }));
    this.zoom = new Zoom(frame);
    explainFailures(section, this.video);
    if (this.hasTimes) this.#showTime();
  }

  get shownUs() {
    return timeAtPosition(this.times, this.video.currentTime);
  }

  /** The first and the last moment of each stretch between its gaps. */
  get stretches() {
    return this.times.map(({ position_ms, at_us }, index) => {
      const lengthMs = (this.times[index + 1]?.position_ms ?? this.video.duration * 1000) - position_ms;
      return [at_us, Math.max(at_us, (Number.isFinite(lengthMs) ? at_us + lengthMs * 1000 : this.to) - LAST_FRAME_US)];
    });
  }

  has(atUs) {
    return this.stretches.some(([first, last]) => first <= atUs && atUs <= last);
  }

  get isOnScreen() {
    const { top, bottom } = this.video.getBoundingClientRect();
    return bottom > 0 && top < innerHeight;
  }

  async loadIndex() {
    this.index = await (this.#loading ??= loadFrames(this.video.src).catch(() => undefined));
  }

  /** Returns whether it shows this time, or never will. */
  follow(atUs, speed) {
    const { video } = this;
    if (video.preload === "none") Object.assign(video, { preload: "metadata" }).load();
    let positionS = positionOfTime(this.times, atUs);
    if (Math.abs(speed) > DECODED_SPEED_MAX) {
      void this.loadIndex();
      positionS = (this.index?.keyframes.findLast((start) => start <= positionS) ?? positionS) + 0.001;
    } else if (speed === 0 && this.index) {
      positionS = insideFrame(this.index.frames, positionS);
    }
    return steer(video, positionS, speed) || !!video.error;
  }

  async saveStill() {
    const { video } = this;
    // The frame that somebody has just stepped to may still be on its way.
    while (video.seeking && !video.error) await new Promise(requestAnimationFrame);
    const { shownUs } = this;
    ensure(video.videoWidth && video.readyState >= video.HAVE_CURRENT_DATA, "there is no picture yet");
    const mark = this.figure.querySelector(".mark");
    const copy = mark ? ` (${mark.hasAttribute("data-masked") ? "masked" : "viewing"} copy)` : "";
    const time = this.hasTimes ? caseTime(shownUs) : `${video.currentTime.toFixed(2)} s into the video`;
    const lines = [`${document.querySelector("main").dataset.site}, ${this.section.dataset.name}${copy}`, time];
    const still = await stillWithBand(video, lines);
    const answer = await fetch(`${video.src.replace("/videos/", "/stills/")}/${Math.round(shownUs)}`, { method: "POST" });
    if (!answer.ok) throw new Error((await answer.json()).detail);
    saveFile(nameOfStill(lines), still);
  }

  #showTime() {
    const [clock, playhead] = [this.figure.querySelector("time"), Object.assign(element("i"), { className: "playhead" })];
    const show = () => {
      clock.dateTime = new Date(this.shownUs / 1000).toISOString();
      clock.textContent = caseTime(this.shownUs).replace(/\.\d{3}.*/, "");
      playhead.style.setProperty("--start", `${Math.max(0, (100 * (this.shownUs - this.from)) / (this.to - this.from))}%`);
    };
    show();
    this.video.addEventListener("timeupdate", show);
    this.section.querySelector(".bar")?.append(playhead);
  }
}

