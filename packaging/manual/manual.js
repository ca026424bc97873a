// Ranks the results of mdBook's search by page, with guides and runbooks first, and makes section titles clickable.
'use strict';

(() => {
  const weights = [
    [/\/(how-to|runbooks)\/|getting-started/, 2],
    [/\/(protocol|storage-format|json|benchmarks)\./, 0.3],
  ];

  // Each page appears once, with its best section. Its next sections count less and less.
  const searchSections = elasticlunr.Index.prototype.search;
  elasticlunr.Index.prototype.search = function (query, options) {
    const pages = new Map();
    for (const section of searchSections.call(this, query, options)) {
      const url = window.search.doc_urls[section.ref].split('#')[0];
      const weight = weights.find(([pattern]) => pattern.test(url))?.[1] ?? 1;
      const page = pages.get(url) ?? pages.set(url, { ...section, score: 0, weight }).get(url);
      page.score += page.weight * section.score;
      page.weight /= 3;
    }
    return [...pages.values()].sort((one, other) => other.score - one.score);
  };

  for (const toggle of document.querySelectorAll('.chapter-fold-toggle')) {
    toggle.previousElementSibling.classList.add('section-title');
    toggle.previousElementSibling.addEventListener('click', () => toggle.click());
  }
})();
