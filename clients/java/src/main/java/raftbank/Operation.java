package raftbank;

import com.google.gson.JsonObject;
import java.util.function.Function;

/** A read, a write or a row of a batch, with what is known of its outcome. */
final class Operation {
  /** Null for a read. */
  final String id;
  /** Its JSON in a batch. */
  final byte[] row;
  private final boolean isWrite;
  /** An attempt may have been executed. Then "not executed" speaks only of a later one. */
  private boolean isInDoubt;
  boolean isSettled;
  /** The response, unless there is a problem. */
  JsonObject body;
  Problem problem;
  Kind kind;

  /** The exceptions are made only when they are needed, because each records a stack trace. */
  enum Kind {
    REFUSED, UNKNOWN, NOT_EXECUTED, WRONG_USAGE, ID_REUSED;

    BankException of(Problem problem) {
      return switch (this) {
        case REFUSED -> new RefusedException(problem);
        case UNKNOWN -> new UnknownOutcomeException(problem);
        case NOT_EXECUTED -> new NotExecutedException(problem);
        case WRONG_USAGE -> new WrongUsageException(problem);
        case ID_REUSED -> new IdReusedException(problem);
      };
    }
  }

  Operation(String id, boolean isDryRun, byte[] row) {
    this.id = id;
    this.row = row;
    this.isWrite = id != null && !isDryRun;
  }

  /** Decodes the response or throws the problem. A write that committed must never look as if it had not. */
  <T> T result(Function<JsonObject, T> decode) {
    if (problem != null) {
      throw kind.of(problem);
    }
    try {
      return decode.apply(body);
    } catch (WrongUsageException malformed) {
      Problem found = malformed.problem().withId(id);
      throw isWrite ? Kind.UNKNOWN.of(found.withMessage("the write succeeded; " + found.message())) : malformed;
    }
  }

  void received(int status, JsonObject reply) {
    boolean isSuccess = status == 200 || status == 201;
    // What an earlier attempt of this call did is no duplicate.
    if (isInDoubt && reply.has("duplicate")) {
      reply.addProperty("duplicate", false);
    }
    if (isSuccess && !reply.isEmpty() && (id == null || id.equals(Json.text(reply, "id")))) {
      body = reply;
      end(null, null);
      return;
    }
    Problem found = Response.problem(status, reply).withId(id);
    // Without a code, it comes from a proxy, which knows nothing of payments.
    boolean isOwn = Json.text(reply, "code") != null;
    // A receipt that cannot be issued is also a 422, and must not pass for a declined payment.
    if (isOwn && status == 422 && id != null) {
      String note = "; refused by an earlier attempt with this id, so a new attempt needs a new id";
      end(Kind.REFUSED, found.duplicate() ? found.withMessage(found.message() + note) : found);
    } else if (isOwn && status == 409) {
      end(Kind.ID_REUSED, found.withMessage("the id " + id + " was already used for a different request"));
    } else if (status == 429 || (isOwn && status == 503)) {
      // A proxy that limits the rate has not passed the request on.
      again(found, false);
    } else if (isSuccess || status == 408 || status >= 500) {
      again(found, true);
    } else {
      rejected(found);
    }
  }

  void lost(Link.Failure failure) {
    Function<String, Problem> problem = code -> Problem.of(code, failure.getMessage(), failure.getCause()).withId(id);
    if (failure.isUntrusted) {
      rejected(problem.apply("untrusted_certificate"));
    } else if (failure.getCause() instanceof Response.TooLong && !isWrite) {
      rejected(problem.apply("reply_too_long"));
    } else {
      again(problem.apply(failure.wasSent ? "connection_lost" : "unreachable"), failure.wasSent);
    }
  }

  /** It is given up for a reason that says nothing of earlier attempts. */
  void abandoned(String code, String message) {
    again(Problem.of(code, message, null).withId(id), false);
  }

  /** Another attempt would fail in the same way. That says nothing of earlier ones. */
  private void rejected(Problem found) {
    if (isInDoubt) {
      end(Kind.UNKNOWN, found.withMessage(found.message() + "; however, an earlier attempt may have been executed"));
    } else {
      end(Kind.WRONG_USAGE, found);
    }
  }

  private void end(Kind kind, Problem problem) {
    this.kind = kind;
    this.problem = problem;
    isSettled = true;
  }

  private void again(Problem found, boolean mayBeExecuted) {
    isInDoubt |= mayBeExecuted && isWrite;
    kind = isInDoubt ? Kind.UNKNOWN : Kind.NOT_EXECUTED;
    problem = isInDoubt ? found.withMessage("the outcome is unknown: " + found.message()) : found;
  }
}
