/** Letters that Unicode doesn't take apart into a plain one and a mark. */
const PLAIN: Record<string, string> = { ß: 'ss', æ: 'ae', œ: 'oe', ø: 'o', ł: 'l', đ: 'd', ð: 'd', þ: 'th', ı: 'i' };

/** A text as people type it without its keyboard: once with the marks left out, once with `ö` as `oe`. */
function spellings(text: string): string[] {
  const apart = text.normalize('NFKD').toLowerCase();
  const spelledOut = apart
    .replace(/([aou])\u0308/g, '$1e')
    .replaceAll('ø', 'oe')
    .replaceAll('a\u030a', 'aa');
  return [apart, spelledOut].map((one) =>
    one.replace(/[\p{M}\p{Cf}'’]/gu, '').replace(/[^\0-\x7f]/g, (letter) => PLAIN[letter] ?? letter),
  );
}

/** Whether a text has all the typed words, whatever their case, marks and Unicode form. */
export function matcher(typed: string): (text: string) => boolean {
  const words = typed.split(/\s+/).map(spellings);
  return (text) => {
    const forms = /^[ -&(-~·]*$/.test(text) ? [text.toLowerCase()] : spellings(text);
    return words.every((word) => word.some((spelling) => forms.some((form) => form.includes(spelling))));
  };
}
