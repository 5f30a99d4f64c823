/**
 * A client for the HTTP gateways of a raftbank cluster, a replicated double-entry ledger. Start at
 * {@link raftbank.Bank}.
 *
 * <p>Later releases add components to the records. So build those of writes with {@code of} and {@code with…}, and read
 * results through their accessors. The canonical constructors are not a stable interface.
 */
package raftbank;
