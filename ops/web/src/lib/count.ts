export const locale = 'en-GB';
const numbers = new Intl.NumberFormat(locale);
export const number = (n: number | bigint): string => numbers.format(n);
export const count = (n: number, one: string, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;
