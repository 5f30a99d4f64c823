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
  /** Why a gateway turned it away. Another gateway's outage must not hide that. */
  private Problem rejection;
  boolean isSettled;
  /** In a batch: the outcome is about this row, and not about the whole request. */
  boolean hasOwnResult;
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

  /** An attempt may have been executed. That does not matter for a read. */
  void doubt() {
    isInDoubt = isWrite;
  }

  void received(int status, JsonObject reply, boolean isOwn, boolean wasSent, boolean isFinal) {
    boolean isSuccess = status == 200 || status == 201;
    // What an earlier attempt of this call did is no duplicate.
    if (isInDoubt && reply.has("duplicate")) {
      reply.addProperty("duplicate", false);
    }
    if (isSuccess && isOwn && (id == null || id.equals(Json.text(reply, "id")))) {
      body = reply;
      end(null, null);
      return;
    }
    Problem found = Response.problem(status, reply).withId(id);
    // A proxy may have passed the request on, whatever it says, unless it found the request too large.
    boolean hadNoEffect = isOwn ? (status / 100 == 4 && status != 408) || status == 503 : status == 413;
    if (wasSent && !hadNoEffect) {
      doubt();
    }
    // A receipt that cannot be issued is also a 422, and must not pass for a declined payment.
    if (isOwn && status == 422 && id != null) {
      String note = "; refused by an earlier attempt with this id, so a new attempt needs a new id";
      end(Kind.REFUSED, found.duplicate() ? found.withMessage(found.message() + note) : found);
    } else if (isOwn && status == 409) {
      end(Kind.ID_REUSED, found);
    } else if (status < 300 || Response.isTemporary(status)) {
      again(found);
    } else {
      rejected(found, isFinal);
    }
  }

  void lost(Link.Failure failure, boolean isFinal) {
    if (failure.wasSent) {
      doubt();
    }
    Function<String, Problem> problem = code -> Problem.of(code, failure.getMessage(), failure.getCause()).withId(id);
    if (failure.isUntrusted) {
      rejected(problem.apply("untrusted_certificate"), isFinal);
    } else if (failure.getCause() instanceof Response.TooLong && !isWrite) {
      rejected(problem.apply("reply_too_long"), true);
    } else {
      again(problem.apply(failure.wasSent ? "connection_lost" : "unreachable"));
    }
  }

  /** It is given up for a reason that says nothing of earlier attempts. */
  void abandoned(String code, String message) {
    rejection = null;
    again(Problem.of(code, message, null).withId(id));
  }

  /** Another attempt would fail in the same way. That says nothing of earlier ones. */
  private void rejected(Problem found, boolean isFinal) {
    if (!isFinal) {
      rejection = found;
      again(found);
    } else if (isInDoubt) {
      end(Kind.UNKNOWN, found.withMessage(found.message() + "; however, the request may have been executed"));
    } else {
      end(Kind.WRONG_USAGE, found);
    }
  }

  private void end(Kind kind, Problem problem) {
    this.kind = kind;
    this.problem = problem;
    isSettled = true;
  }

  private void again(Problem found) {
    if (found.code().equals(Response.OTHER_CLUSTER)) {
      rejection = found;
    }
    if (rejection != null && !rejection.code().equals(found.code())) {
      Problem named = rejection.code().equals(Response.OTHER_CLUSTER) ? rejection : found;
      found = named.withMessage(found.message() + "; another attempt was rejected: " + rejection.message());
    }
    kind = isInDoubt ? Kind.UNKNOWN : Kind.NOT_EXECUTED;
    problem = isInDoubt ? found.withMessage("the outcome is unknown: " + found.message()) : found;
  }
}
