/** The server's sentence in the body of a failed request for a playlist (text) or a segment (bytes). */
export function refusalOf(body: unknown): string | undefined {
  try {
    const text = body instanceof ArrayBuffer ? new TextDecoder().decode(body) : body;
    const { detail } = JSON.parse(typeof text === 'string' ? text : '') as { detail?: unknown };
    return typeof detail === 'string' ? detail : undefined;
  } catch {
    return undefined; // a proxy's own page
  }
}
