const margin = '200px'; // counts usually arrive before the reader scrolls this far
const reportInterval = 250; // a fast scroll would otherwise cause a read in each frame

/** Returns an observer that reports when an element comes near the viewport or leaves it. The first report has no delay. */
export function watchViewport(listener: (element: Element, near: boolean) => void): IntersectionObserver {
  const changes = new Map<Element, boolean>();
  let waiting = false;

  function report() {
    waiting = changes.size > 0;
    if (waiting) setTimeout(report, reportInterval);

    for (const [element, near] of changes) listener(element, near);
    changes.clear();
  }

  return new IntersectionObserver((entries) => {
    for (const entry of entries) changes.set(entry.target, entry.isIntersecting);
    if (!waiting) report();
  }, { rootMargin: margin });
}
