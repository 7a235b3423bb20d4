/** The seed of all random cases. One commit gets the same cases in every run, unless KUBUN_SEED chooses others. */
export const firstSeed = Number(process.env.KUBUN_SEED ?? 1);
