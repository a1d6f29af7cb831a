// Shows a report. Text from the file is only ever inserted as text.

function element(name, ...children) {
  const created = document.createElement(name);
  children.flat().forEach((child) => created.append(child));
  return created;
}

function showSection({ title, rows = [], items = [], note, isCode }) {
  if (rows.length + items.length === 0) return "";
  const row = ([name, value]) => element("tr", element("th", name), element("td", isCode ? element("code", value) : value));
  const content =
    rows.length > 0
      ? element("table", rows.map(row))
      : element(
          "ul",
          items.map((item) => element("li", item)),
        );
  return element("section", element("h3", title), content, note ? element("p", note) : "");
}

function showVerdict(wording, headingTag) {
  const { heading, sentences } = wording.verdict();
  const verdict = element(
    "div",
    element(headingTag, heading),
    sentences.map((sentence) => element("p", sentence)),
  );
  Object.assign(verdict.dataset, { ok: wording.report.ok, verdict: wording.report.verdict });
  return verdict;
}
