// Exact arithmetic on objects with an `amount`, which has all decimals of their `asset`.

export const money = of => of.asset ? `${of.amount} ${of.asset}` : of.amount;
export const unitsOf = of => BigInt(of.amount.replace(".", ""));
export const sumOf = all => all.reduce((sum, each) => sum + unitsOf(each), 0n);
export const magnitude = units => units < 0n ? -units : units;

/** The same object with another amount. */
export function withUnits(of, units) {
  const decimals = of.amount.split(".")[1]?.length ?? 0, digits = `${magnitude(units)}`.padStart(decimals + 1, "0");
  const text = decimals ? `${digits.slice(0, -decimals)}.${digits.slice(-decimals)}` : digits;
  return { ...of, amount: units < 0n ? `-${text}` : text };
}
