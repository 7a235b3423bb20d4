// Searches the parts of all pages. page.js loads this file when the search is first opened.
import MiniSearch from "minisearch";

const parts = await (await fetch(PARTS_ADDRESS)).json();
const index = new MiniSearch({ fields: ["page", "heading", "text"] });
index.addAll(parts.map((part, id) => ({ id, ...part })));

const options = {
  prefix: true,
  fuzzy: (term) => (term.length > 4 ? 1 : 0),
  combineWith: "AND",
  boost: { heading: 4, page: 2 },
  boostDocument: (id) => parts[id].weight,
};

/** The best parts, each with the words that were found in it. */
export function search(query) {
  return index
    .search(query, options)
    .slice(0, 20)
    .map(({ id, terms }) => ({ ...parts[id], terms }));
}
