package raftbank;

/** A record that the client has read from a gateway. */
public interface Result {
  /**
   * The JSON of a call's result, including fields that this client does not know. It is null for a record inside
   * another record, and for one that you built.
   */
  default String rawJson() {
    return RawJson.of(this);
  }
}
