// The sound of an alarm. It is made here, so it needs no file.

import { recall, remember } from '../lib/remembered';

const REMEMBERED = 'alarms are silent';
/** Two tones, in Hz. */
const TONES = [880, 660];
const TONE_S = 0.22;
const VOLUME = 0.25;

class AlarmSound {
  /** Browsers play nothing until somebody has touched the page. */
  isBlocked = $state(false);
  #isChosenOff = $state<boolean>();
  #audio?: AudioContext;

  get isOn(): boolean {
    return !(this.#isChosenOff ?? recall<boolean>('localStorage', REMEMBERED));
  }

  toggle() {
    this.#isChosenOff = this.isOn && !this.isBlocked;
    remember('localStorage', REMEMBERED, this.#isChosenOff);
    this.play();
  }

  /** Finds out whether the browser would play, and lets it at the first touch. Call the result to end that. */
  prepare(): () => void {
    const audio = (this.#audio ??= new AudioContext());
    const resume = () => void audio.resume();
    const note = () => (this.isBlocked = audio.state !== 'running');
    audio.onstatechange = note;
    // A context that is allowed to run takes a moment to begin.
    const timer = setTimeout(note, 1000);
    addEventListener('click', resume);
    addEventListener('keydown', resume);
    return () => {
      clearTimeout(timer);
      removeEventListener('click', resume);
      removeEventListener('keydown', resume);
    };
  }

  play() {
    const audio = this.#audio;
    if (!this.isOn || audio?.state !== 'running') return;
    TONES.forEach((frequency, index) => {
      const begin = audio.currentTime + index * TONE_S;
      const tone = new OscillatorNode(audio, { frequency });
      const volume = new GainNode(audio, { gain: VOLUME });
      volume.gain.setTargetAtTime(0, begin + TONE_S * 0.7, TONE_S / 15);
      tone.connect(volume).connect(audio.destination);
      tone.start(begin);
      tone.stop(begin + TONE_S);
    });
  }
}

export const alarmSound = new AlarmSound();
