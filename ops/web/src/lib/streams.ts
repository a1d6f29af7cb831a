import type { Schemas } from './api';

/** The stream that counts as a camera's full quality, and that its bar is about. */
export function mainStreamOf({ streams }: Schemas['Camera']): Schemas['Stream'] | undefined {
  return streams.find(({ stream }) => stream === 'main') ?? streams.at(0);
}
