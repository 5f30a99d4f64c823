// The package's public names. The test fixture is apart, in "raftbank/testing".
export { Bank } from "./bank.js";
export { BankError, type ErrorCode, IdReused, NotExecuted, Refused, Unknown, WrongUsage } from "./errors.js";
export type {
  Amount, BankOptions, BatchTransfer, CallOptions, Committed, EventOptions, EventStream, LedgerEvent, Paged, Query,
  Schemas, Step, Steps, When, WriteOptions,
} from "./types.js";
export * from "./verify.js";
