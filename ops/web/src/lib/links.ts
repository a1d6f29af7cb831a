export type Query = Record<string, string | number | string[] | null | undefined>;

/** A path with a query. Lists are joined by commas; empty values are left out. */
export function href(path: string, query: Query = {}): string {
  const pairs = Object.entries(query).map(([name, value]) => [name, String(value ?? '')]);
  const search = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
  return search ? `${path}?${search}` : path;
}

/** The parameters of `path` if it fits a pattern such as `/sites/:site`. */
export function match(pattern: string, path: string): Record<string, string> | undefined {
  const found = new RegExp(`^${pattern.replace(/:(\w+)/g, '(?<$1>[\\w.-]+)')}/?$`).exec(path);
  return found ? { ...found.groups } : undefined;
}
