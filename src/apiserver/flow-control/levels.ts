/** The seats of each priority level, and how levels lend them to each other. Pure. */
import type { Draft } from "#api/index.ts";
import type { PriorityLevelConfiguration } from "#api/types/flowcontrol.v1.ts";

export interface PriorityLevelSeats {
  /** Seats that the level can always use. */
  readonly nominal: number;
  /** The part of `nominal` that other levels can use while it is idle. */
  readonly lendable: number;
  /** Maximum number of seats that the level can borrow. */
  readonly borrowableMax: number;
}

export interface SeatUsage {
  readonly seats: PriorityLevelSeats;
  readonly executing: number;
}

const defaultShares = 30;

export function concurrencySharesOf({ spec }: Draft<PriorityLevelConfiguration>): number {
  if (spec?.type === "Exempt") return spec.exempt?.nominalConcurrencyShares ?? 0;
  return spec?.limited?.nominalConcurrencyShares ?? defaultShares;
}

/** Shares are rounded up, so that every level with a share has a seat. */
export function allocateSeats(
  level: Draft<PriorityLevelConfiguration>,
  of: { readonly totalSeats: number; readonly totalShares: number },
): PriorityLevelSeats {
  const nominal = of.totalShares === 0 ? 0 : Math.ceil((of.totalSeats * concurrencySharesOf(level)) / of.totalShares);
  const { limited, exempt } = level.spec ?? {};
  const lendable = Math.round((nominal * (limited?.lendablePercent ?? exempt?.lendablePercent ?? 0)) / 100);
  const percent = limited?.borrowingLimitPercent;
  return { nominal, lendable, borrowableMax: percent === undefined ? Infinity : Math.round((nominal * percent) / 100) };
}

/** Reports whether another request can start, on one of the level's own seats or a borrowed one. */
export function hasFreeSeat(level: SeatUsage, all: Iterable<SeatUsage>): boolean {
  if (level.executing < level.seats.nominal) return true;
  if (level.executing - level.seats.nominal >= level.seats.borrowableMax) return false;
  let spare = 0;
  for (const each of all) {
    if (each.executing > each.seats.nominal) spare -= each.executing - each.seats.nominal;
    else if (each !== level) spare += Math.min(each.seats.lendable, each.seats.nominal - each.executing);
  }
  return spare > 0;
}
