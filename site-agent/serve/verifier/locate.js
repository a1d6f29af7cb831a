// Finds the fragments that were altered, removed, moved or inserted: rule 1 of docs/design/export-proof.md. One that is
// missing puts all later ones in the wrong position, so they are told apart by their hashes.

function locateFragments(pieces, { fragments, hasAllFragments }) {
  const places = pieces.flatMap(({ own, entry }) => own.map((listed) => ({ ...listed, headerHash: entry.headerHash })));
  if (places.length === 0 || places.some((place) => !place.hash)) return [];
  const taken = takePlaces(places, fragments);
  const named = [
    ...movedPlaces(taken).map((place) => ["moved", place]),
    ...alteredInPlace(places, taken, fragments).map((place) => ["altered", place]),
  ];
  const free = new Set(places.keys());
  taken.forEach((place) => free.delete(place));
  let last = -1;
  for (const place of hasAllFragments ? taken : [...taken, undefined]) {
    if (place !== undefined) last = place;
    else if (free.delete(last + 1)) named.push(["altered", ++last]);
    else named.push(["inserted", Math.max(last, 0)]);
  }
  if (hasAllFragments) free.forEach((place) => named.push(["removed", place]));
  return named.map(([kind, place]) => [kind, [places[place].from, places[place].to]]);
}

/** For each fragment of the file, the first free place with its hash. */
function takePlaces(places, fragments) {
  const free = new Map(places.map(({ hash }) => [hash, []]));
  for (let place = places.length - 1; place >= 0; place--) free.get(places[place].hash).push(place);
  return fragments.map(({ hash }) => free.get(hash)?.pop());
}

/** Moving some fragments shifts those that they pass, too. The fewer of the two are named. */
function movedPlaces(taken) {
  const inFile = taken.filter((place) => place !== undefined);
  const ranks = new Map([...inFile].sort((a, b) => a - b).map((place, rank) => [place, rank]));
  const runs = [];
  inFile.forEach((place, index) => {
    const shift = /** @type {number} */ (ranks.get(place)) - index;
    if (runs.at(-1)?.shift !== shift) runs.push({ shift, places: [] });
    runs.at(-1).places.push(place);
  });
  return runs.flatMap(({ shift, places }) => (places.length <= Math.abs(shift) ? places : []));
}

/** Fragments whose recorded form is intact, but not what a player sees of it. */
function alteredInPlace(places, taken, fragments) {
  // After a fragment that fails or is out of place, the next one may fail through no fault of its own.
  let expected = 0;
  return taken.filter((place, index) => {
    const passes = place !== undefined && fragments[index].headerHash === places[place].headerHash;
    const isAltered = !passes && place === expected;
    expected = passes ? place + 1 : null;
    return isAltered;
  });
}
