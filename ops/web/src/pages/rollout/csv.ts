/** Every cell is in quotes, and none can become a formula. */
export function toCsv(rows: string[][]): string {
  const cell = (text: string) => {
    const plain = text.replace(/\p{Cc}/gu, ' ');
    // A reader that expects the other separator begins a cell after each comma or semicolon.
    return `"${plain.replace(/(^|[,;])(?=[\s"\u200b]*[=+\-@＝＋－＠])/g, "$1'").replaceAll('"', '""')}"`;
  };
  return `\ufeff${rows.map((row) => `${row.map(cell).join(',')}\r\n`).join('')}`;
}
