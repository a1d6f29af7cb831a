const waiting = new Set<() => void>();

/** Runs one job per animation frame. A job that is already waiting keeps its place. */
export function inOwnFrame(job: () => void) {
  if (!waiting.size) requestAnimationFrame(runFirst);
  waiting.add(job);
}

function runFirst() {
  const [job] = waiting;
  waiting.delete(job);
  if (waiting.size) requestAnimationFrame(runFirst);
  job();
}
