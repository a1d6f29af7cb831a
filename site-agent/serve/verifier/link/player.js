// Plays the videos in the order of their times. One clock runs for all, so those of the same time stay in step.

/** A gap or an event is shown with so much of what came before. */
const LEAD_US = 3e6;
const TICK_MS = 80;
/** A step in a file without an index. */
const USUAL_FRAME_S = 0.04;

class Story {
  /** 1, -1 for backwards, or 0 while it pauses. */
  direction = 0;
  speed = 1;
  hasSound = true;
  #lastMs = 0;
  #isLoading = false;
  /** While it pauses and all pictures are there, the videos are left alone. */
  #isSettled = true;  /**
   * @param {Clip[]} clips
   * @param {() => void} onchange
   */
  constructor(clips, onchange) {
    this.clips = clips;
    this.chosen = clips[0];
    this.atUs = clips[0]?.shownUs;
    this.onchange = onchange;
setInterval(() => this.#tick(), TICK_MS);
  }

  /** Another clip goes on where it stands, unless it has the same time. */
  go(clip, direction, atUs = clip.has(this.atUs) ? this.atUs : clip.shownUs) {
    [this.chosen, this.direction, this.#isSettled, this.#isLoading] = [clip, direction, false, true];
    this.atUs = this.#nearest([clip], atUs, 1) ?? this.#nearest([clip], atUs, -1);
    // A phone plays only what is started by a touch.
    if (direction > 0) clip.video.play().catch(() => {});
    this.#tick();
    this.onchange();
  }

  /** At the end of a clip, it begins again. */
  play(clip) {
    this.go(clip, 1, clip.video.currentTime > clip.video.duration - 0.3 ? clip.times[0].at_us : undefined);
  }

  async step(clip, direction) {
    await clip.loadIndex();
    const { currentTime } = clip.video;
    const positionS = clip.index ? neighbourFrame(clip.index.frames, currentTime, direction) : currentTime + direction * USUAL_FRAME_S;
    this.go(clip, 0, timeAtPosition(clip.times, Math.max(0, positionS ?? currentTime)));
  }

  /** The time itself if one of the clips has it, or else the next in this direction that one has. */
  #nearest(clips, atUs, direction) {
    const times = clips.flatMap((clip) => clip.stretches).map(([first, last]) => Math.max(first, Math.min(last, atUs)));
    return times.filter((time) => (time - atUs) * direction >= 0).sort((one, other) => (one - other) * direction)[0];
  }

  #advance(elapsedMs) {
    const wanted = this.atUs + elapsedMs * 1000 * this.speed * this.direction;
    const next = this.#nearest(this.clips, wanted, this.direction);
    if (next === undefined) {
      [this.atUs, this.direction] = [this.#nearest(this.clips, wanted, -this.direction), 0];
      return this.onchange();
    }
    this.atUs = next;
    if (this.#nearest([this.chosen], next, this.direction) !== undefined) return;
    this.chosen = this.clips.find((clip) => clip.has(next));
    this.chosen.figure.scrollIntoView({ block: "nearest" });
    this.onchange();
  }

  #tick() {
    const elapsedMs = Math.min(performance.now() - this.#lastMs, 1000);
    this.#lastMs = performance.now();
    if (this.#isSettled) return;
    if (this.direction && !this.#isLoading) this.#advance(elapsedMs);
    const speed = this.#isLoading ? 0 : this.speed * this.direction;
    const loading = this.clips.filter((clip) => {
      const follows = clip.has(this.atUs) && (clip === this.chosen || !this.direction || clip.isOnScreen);
      clip.video.muted = clip !== this.chosen || !this.hasSound;
      clip.figure.classList.toggle("waits", !clip.has(this.atUs));
      if (!follows) clip.video.pause();
      return follows && !clip.follow(this.atUs, speed);
    });
    this.#isLoading = loading.includes(this.chosen);
    this.#isSettled = !this.direction && loading.length === 0;
  }
}

/** Returns the function that shows the story's state on them. */
function addControls(story, clip) {
  const named = (control, name) => Object.assign(control, { ariaLabel: name, title: name });
  const play = button("Play", () => (story.direction ? story.go(story.chosen, 0) : story.play(clip)));
  const backwards = named(button("◀\ufe0e", () => story.go(clip, story.direction < 0 ? 0 : -1)), "Play backwards");
  const speed = named(element("select", SPEEDS.map((speed) => new Option(`${speed}×`, String(speed)))), "Speed");
  const change = (changes) => Object.assign(story, changes).onchange();
  speed.onchange = () => change({ speed: Number(speed.value) });
  const sound = button("Sound", () => change({ hasSound: !story.hasSound }));
  const refuse = ({ message }) => clip.section.querySelector(".unplayable").replaceChildren(element("p", `No still was saved: ${message}.`));
  const position = named(Object.assign(element("input"), { type: "range", max: 1000, value: 0 }), "Position");
  position.oninput = () => story.go(clip, story.direction, clip.from + ((clip.to - clip.from) * position.value) / 1000);
  clip.video.addEventListener("timeupdate", () => (position.value = (1000 * (clip.shownUs - clip.from)) / (clip.to - clip.from)));
  const controls = element("div", [
    position,
    play,
    backwards,
    named(button("‹", () => story.step(clip, -1)), "Previous frame"),
    named(button("›", () => story.step(clip, 1)), "Next frame"),
    speed,
    sound,
    button("Zoom", () => clip.zoom.step()),
    button("Save this frame", () => clip.saveStill().catch(refuse)),
    button("Fill the screen", () => (story.go(clip, story.direction), fillScreen(clip.figure.closest(".cameras")))),
  ]);
  play.classList.add("primary");
  clip.figure.querySelector("figcaption").before(Object.assign(controls, { className: "controls" }));
  for (const item of clip.hasTimes ? clip.section.querySelectorAll("li[data-from]") : []) {
    item.append(button("Go there", () => story.go(clip, 1, item.dataset.from - LEAD_US)));
  }
  return () => {
    [play.textContent, speed.value] = [story.direction ? "Pause" : "Play", story.speed];
    [backwards.ariaPressed, sound.ariaPressed] = [story.direction < 0, story.hasSound];
    clip.figure.classList.toggle("chosen", clip === story.chosen);
  };
}

const cameras = [...document.querySelectorAll("section")].filter((camera) => camera.matches(".camera") && camera.querySelector("video"));
const story = new Story(
  cameras.map((camera) => new Clip(camera)),
  () => displays.forEach((display) => display()),
);
const displays = story.clips.map((clip) => addControls(story, clip));
story.onchange();
const usualName = (timeZone) => ifReadable(() => Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone);
document.getElementById("zone").hidden = usualName(document.querySelector("main").dataset.zone) === usualName();

