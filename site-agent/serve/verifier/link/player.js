// Shows when the picture of each video was recorded, goes to gaps, and says why a video doesn't play.

/** A gap is shown with so much of what came before. */
const BEFORE_GAP_US = 3e6;

/** Writes a time in the zone of the case, whatever the browser's is. */
const caseTime = (() => {
  const timeZone = document.querySelector("main").dataset.zone;
  const format = ifReadable(() => new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" }));
  return (micros) => {
    const [, sign, hours, minutes] = /GMT(.)(\d\d):(\d\d)/.exec(ifReadable(() => format.format(micros / 1000))) ?? [];
    const offset = (sign === "+" ? 1 : -1) * (60 * hours + Number(minutes));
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

function followTime(camera, video, times) {
  const [clock, bar] = [camera.querySelector("time"), camera.querySelector(".bar")];
  const [from, to] = [Number(bar?.dataset.from), Number(bar?.dataset.to)];
  const playhead = Object.assign(element("i"), { className: "playhead" });
  const show = () => {
    const at = timeAtPosition(times, video.currentTime);
    clock.textContent = caseTime(at).replace(/\.\d{3}/, "");
    playhead.style.setProperty("--start", `${Math.max(0, (100 * (at - from)) / (to - from))}%`);
  };
  const playFrom = (at) => {
    video.currentTime = positionOfTime(times, at);
    video.play().catch(() => {}); // the video's own error says why
  };
  show();
  video.addEventListener("timeupdate", show);
  bar?.append(playhead);
  bar?.classList.add("goes");
  bar?.addEventListener("click", ({ clientX }) => {
    const { left, width } = bar.getBoundingClientRect();
    playFrom(from + ((to - from) * (clientX - left)) / width);
  });
  for (const gap of camera.querySelectorAll("li[data-from]")) {
    gap.append(button("Go there", () => playFrom(gap.dataset.from - BEFORE_GAP_US)));
  }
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

const cameras = [...document.querySelectorAll(".camera")].filter((camera) => camera.querySelector("video"));
for (const camera of cameras) {
  const [video, times] = [camera.querySelector("video"), JSON.parse(camera.querySelector("figure").dataset.times)];
  if (times.length > 0) followTime(camera, video, times);
  explainFailures(camera, video);
}
