/** Mailers, advertisers and social networks add these parameters to links. */
const trackingParameter =
  /^((utm|mtm)_.*|(fb|g|d|tt|tw|y)clid|[gw]braid|msclkid|igshid|mc_[ce]id|mkt_tok|_g[al]|_hs(enc|mi))$/;

/** Reports whether a fragment selects a page of a router, as "#/orders/7" does. */
export function isRoute(fragment: string): boolean {
  return /^#[/!]/.test(fragment);
}

/** Returns a text that is the same for all absolute URLs of one page. */
export function toAddress(url: string): string {
  const { origin, pathname, searchParams, hash } = new URL(url);
  const query = new URLSearchParams(
    [...searchParams].filter(([name]) => !trackingParameter.test(name)),
  );
  query.sort();
  const route = isRoute(hash) ? hash.split("#")[1] : "";
  return `${origin}${pathname.replace(/\/$/, "")}?${query}#${route}`;
}
