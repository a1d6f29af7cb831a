export const locale = 'en-GB';
export const number = new Intl.NumberFormat(locale).format;
export const count = (n: number, one: string, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;
