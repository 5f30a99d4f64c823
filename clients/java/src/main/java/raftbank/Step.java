package raftbank;

/**
 * Part of a {@link Bank#transaction}. Each kind also has a method of {@link Bank} that executes it alone.
 *
 * <p>An {@code asset} is optional: if the amount would be in another asset, nothing is executed. A {@code memo} is free
 * text of up to 256 bytes. A required amount is never null: only {@link CaptureAll}, {@link RefundAll} and
 * {@link Sweep} move everything.
 */
public sealed interface Step
    permits Transfer, Hold, Capture, CaptureAll, Adjust, VoidHold, Refund, RefundAll, Draw, Sweep, Open {}
