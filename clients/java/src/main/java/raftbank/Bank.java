package raftbank;

import com.google.gson.JsonObject;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.time.LocalDate;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Function;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/**
 * A client for the gateways of one raftbank cluster. It is thread-safe. Share one between all calls, so that it knows
 * which gateway has failed.
 *
 * <p>Every write takes an id, its idempotency key: 1 to 64 characters from {@code a-z A-Z 0-9 . _ : -}. The ledger
 * executes each id at most once, and ids never expire. A call blocks and retries under that id, on each gateway in
 * turn, until its timeout expires or its thread is interrupted. Then it throws a {@link BankException}, whose class
 * says what became of the request.
 */
public final class Bank extends Reports implements AutoCloseable {
  private static final Duration LONGEST = Duration.ofDays(3_650);

  private final Set<EventStream> streams;
  private final boolean isView;

  private Bank(Client client, Set<EventStream> streams, boolean isView) {
    super(client);
    this.streams = streams;
    this.isView = isView;
  }

  /** Takes gateways of one cluster. The next takes over when one is unreachable, silent or returns a server error. */
  public static Builder builder(String... urls) {
    return new Builder(List.of(urls));
  }

  /** The options of a client. Only the token is required. */
  public static final class Builder {
    private final List<String> urls;
    private String token;
    private String cluster;
    private Duration timeout = Duration.ofSeconds(30);
    private SSLContext tls;
    /** What {@code tls} trusts. Null if that is unknown, so that its connections cannot be shared. */
    private List<Certificate> trusted = List.of();
    private boolean allowsPlaintext;

    private Builder(List<String> urls) {
      this.urls = urls;
    }

    /** A secret from {@code raftbank-httpd token add}. */
    public Builder token(String token) {
      this.token = token;
      return this;
    }

    /**
     * The id that {@code bankctl status} shows. Gateways of any other cluster execute nothing for this client. Without
     * it, the client stays with the first cluster that it reaches, and stops writing if two of its URLs serve different
     * clusters.
     */
    public Builder cluster(String id) {
      cluster = Response.clusterId(Fields.require("cluster", id).strip());
      if (cluster == null) {
        throw new IllegalArgumentException("cluster must be the 64 hexadecimal digits that `bankctl status` shows");
      }
      return this;
    }

    /** How long a call retries. It applies to each part of a long batch. Default: 30 seconds. */
    public Builder timeout(Duration timeout) {
      this.timeout = timeout;
      return this;
    }

    /** Trusts only the certificate authorities in this PEM file. */
    public Builder trust(Path authorities) throws IOException {
      try (InputStream pem = Files.newInputStream(authorities)) {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        List<Certificate> certificates = List.copyOf(CertificateFactory.getInstance("X.509").generateCertificates(pem));
        for (Certificate each : certificates) {
          store.setCertificateEntry("ca" + store.size(), each);
        }
        if (store.size() == 0) {
          throw new IOException(authorities + " has no certificate");
        }
        TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        tls = context;
        trusted = certificates;
        return this;
      } catch (GeneralSecurityException cause) {
        throw new IOException("cannot read certificates from " + authorities + ": " + cause.getMessage(), cause);
      }
    }

    /** Replaces {@link #trust}, as for a client certificate. */
    public Builder sslContext(SSLContext context) {
      tls = Objects.requireNonNull(context);
      trusted = null;
      return this;
    }

    /** Allows {@code http://} beyond loopback, which exposes the token. It is for a development container. */
    public Builder insecurePlaintext() {
      allowsPlaintext = true;
      return this;
    }

    /** Checks the options and the version of Gson. It does not connect. */
    public Bank build() {
      requireGson();
      if (urls.isEmpty()) {
        throw new IllegalArgumentException("the list of gateway URLs is empty");
      }
      List<Link> links = urls.stream()
          .map(url -> new Link(url, token, allowsPlaintext, authority -> Pool.of(authority, tls, trusted))).toList();
      Client client = new Client(new Gateways(links, cluster), nanos(timeout), false, Map.of());
      // Weak, so that the garbage collector can release a stream that was never closed.
      return new Bank(client, Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>())), false);
    }

    /** An older Gson would fail only at the first response, after the money has moved. */
    private static void requireGson() {
      try {
        JsonObject.class.getMethod("isEmpty");
      } catch (NoSuchMethodException cause) {
        throw new IllegalStateException("raftbank needs Gson 2.10.1 or later, but the class path has an older version. "
            + "With Spring Boot, set the property gson.version", cause);
      }
    }
  }

  /** A view of this client whose writes return or throw what they would, but record nothing and leave their id free. */
  public Bank dryRun() {
    return new Bank(new Client(client.gateways(), client.timeoutNanos(), true, client.headers()), streams, true);
  }

  /** A view of this client with another timeout. */
  public Bank withTimeout(Duration timeout) {
    return new Bank(new Client(client.gateways(), nanos(timeout), client.isDryRun(), client.headers()), streams, true);
  }

  /** A view of this client whose calls also send these HTTP headers, such as {@code traceparent}. */
  public Bank withHeaders(Map<String, String> headers) {
    return new Bank(client.withHeaders(headers), streams, true);
  }

  /** Moves money between two accounts. */
  public Committed transfer(String id, Transfer transfer, WriteOption... options) {
    return write(id, "transfers", Fields.alone(transfer), options);
  }

  /**
   * Pays independent transfers, much faster than one call for each, and returns the outcome of each in order.
   *
   * <p>A refusal is an outcome. Any other failure is thrown, with {@link BankException#outcomes}: a row that the
   * gateway rejects does not keep the others from being paid. It is always safe to retry the whole batch. A dry run
   * takes up to 128 transfers.
   */
  public List<Outcome> transfers(List<BatchTransfer> transfers) {
    return new Batch(client, transfers).send();
  }

  /** Pays money into an account from outside the ledger. */
  public Committed deposit(String id, Cash cash, WriteOption... options) {
    return write(id, "credits", body(cash), options);
  }

  /** Pays money from an account to outside the ledger. */
  public Committed withdraw(String id, Cash cash, WriteOption... options) {
    return write(id, "debits", body(cash), options);
  }

  /** Reserves money. The id becomes the hold's. */
  public Committed hold(String id, Hold hold, WriteOption... options) {
    if (hold.id() != null && !hold.id().equals(id)) {
      throw new IllegalArgumentException("the hold gets the id of the write, not " + hold.id() + "; nothing was sent");
    }
    Fields body = Fields.alone(hold.withId(id));
    body.json.remove("id");
    return write(id, "holds", body, options);
  }

  /** Pays an amount of a hold. */
  public Committed capture(String id, Capture capture, WriteOption... options) {
    return change(id, "holds", "hold", capture, options);
  }

  /** Pays all that a hold still reserves. */
  public Committed captureAll(String id, CaptureAll all, WriteOption... options) {
    return change(id, "holds", "hold", all, options);
  }

  /** Changes the amount or the expiry of an open hold. */
  public Committed adjust(String id, Adjust adjust, WriteOption... options) {
    return change(id, "holds", "hold", adjust, options);
  }

  /** Releases a hold. */
  public Committed voidHold(String id, VoidHold release, WriteOption... options) {
    return change(id, "holds", "hold", release, options);
  }

  /** Pays back an amount of a payment. */
  public Committed refund(String id, Refund refund, WriteOption... options) {
    return change(id, "requests", "request", refund, options);
  }

  /** Pays back all of a payment that has not been refunded yet. */
  public Committed refundAll(String id, RefundAll all, WriteOption... options) {
    return change(id, "requests", "request", all, options);
  }

  /** Pays an amount from several accounts in order. */
  public Committed draw(String id, Draw draw, WriteOption... options) {
    return transaction(id, List.of(draw), options);
  }

  /** Moves all that is available in some accounts. */
  public Committed sweep(String id, Sweep sweep, WriteOption... options) {
    return transaction(id, List.of(sweep), options);
  }

  /**
   * Executes 1 to 128 steps in order, all or none. {@link BankException#step} names the one at fault. An amount of 0 is
   * an error in any step, so leave out a fee that rounds to 0.
   */
  public Committed transaction(String id, List<? extends Step> steps, WriteOption... options) {
    return write(id, "transactions", new Fields().list("steps", steps.stream().map(Fields::of).toList()), options);
  }

  /** Executes several transfers in order, all or none. None of them can be forced. */
  public Committed linked(String id, List<Transfer> transfers, WriteOption... options) {
    Fields body = new Fields().list("transfers", transfers.stream().map(Fields::alone).toList());
    return write(id, "transfers/linked", body, options);
  }

  /** Opens an account, or reopens a closed one. */
  public Committed open(String id, Open open, WriteOption... options) {
    return write(id, "accounts", Fields.alone(open), options);
  }

  /** Sets these keys of an account's metadata. An empty value removes its key, and other keys stay. */
  public Committed annotate(String id, String account, Map<String, String> metadata) {
    return write(id, path(account) + "/metadata", new Fields(), WriteOption.metadata(metadata));
  }

  /** Sets how far an account may go below 0. */
  public Committed setOverdraft(String id, String account, Overdraft overdraft, WriteOption... options) {
    Fields body = new Fields().overdraft(Fields.require("overdraft", overdraft));
    return write(id, path(account) + "/overdraft", body, options);
  }

  /** Stops money from leaving an account. It can still receive money. */
  public Committed freeze(String id, String account, WriteOption... options) {
    return write(id, path(account) + "/freeze", new Fields(), options);
  }

  /** Lifts an account's freeze. */
  public Committed unfreeze(String id, String account, WriteOption... options) {
    return write(id, path(account) + "/unfreeze", new Fields(), options);
  }

  /** Closes an account that has no balance and no holds. */
  public Committed closeAccount(String id, String account, WriteOption... options) {
    return write(id, path(account) + "/close", new Fields(), options);
  }

  /** Closes a past day and all days before it: no payment can have such a value date any more. */
  public Committed closePeriod(String id, LocalDate day, WriteOption... options) {
    return write(id, "period/close", new Fields().text("day", day.toString()), options);
  }

  /** Reopens a day and all days after it. */
  public Committed reopenPeriod(String id, LocalDate day, WriteOption... options) {
    return write(id, "period/reopen", new Fields().text("day", day.toString()), options);
  }

  /**
   * Records the totals of the accounts under a prefix, or of all accounts for {@code *}. The receipt of its id is the
   * quorum's statement of them.
   */
  public Committed attest(String id, String prefix, WriteOption... options) {
    return write(id, "attestations", new Fields().text("prefix", Objects.requireNonNull(prefix, "prefix")), options);
  }

  /** Opens a stream of events, which connects when it is first read. Close it when you are done. */
  public EventStream events(EventOptions options) {
    EventStream stream = new EventStream(client, options, streams);
    streams.add(stream);
    return stream;
  }

  /**
   * Reaches the routes that have no method, with the same retries and exceptions.
   *
   * @param type {@code Map}, a record whose components have the API's names in camel case, {@code Void}, or
   *     {@code String} for the text. {@code /v1/export} needs {@code String}; a download that breaks off is repeated
   */
  public <T> T call(Call call, Class<T> type) {
    Objects.requireNonNull(type, "type");
    boolean isFile = call.path.equals("export");
    if (isFile && type != String.class) {
      throw new IllegalArgumentException("the type of an export must be String");
    }
    Function<JsonObject, T> decode = body -> type == String.class
        ? type.cast(isFile ? Json.text(body, "text") : body.toString())
        : type == Void.class ? null : Json.decode(body, type);
    return call.id == null
        ? client.read(call.path, call.query, decode)
        : client.write(call.id, call.path, call.query, new Fields(call.body), decode);
  }

  /**
   * Ends every event stream, and does nothing to a view. Calls in flight finish. Idle connections stay for the other
   * clients of this JVM or, with {@link Builder#sslContext}, until the client is garbage collected.
   */
  @Override
  public void close() {
    if (!isView) {
      List.copyOf(streams).forEach(EventStream::close);
    }
  }

  static long nanos(Duration duration) {
    if (duration.compareTo(Duration.ofMillis(1)) < 0) {
      throw new IllegalArgumentException("a timeout must be at least a millisecond, but is " + duration);
    }
    return (duration.compareTo(LONGEST) > 0 ? LONGEST : duration).toNanos();
  }

  private static Fields body(Cash cash) {
    return new Fields().text("account", cash.account()).amount(cash.amount()).text("asset", cash.asset())
        .text("memo", cash.memo());
  }

  /** The route of a step that names a hold or a payment ends with that name and the step's {@code op}. */
  private Committed change(String id, String collection, String field, Step step, WriteOption... options) {
    Fields body = Fields.of(step);
    return write(id, collection + "/" + body.take(field) + "/" + body.take("op"), body, options);
  }

  private Committed write(String id, String path, Fields body, WriteOption... options) {
    for (WriteOption option : options) {
      option.addTo(body);
    }
    return client.write(id, path, Query.NONE, body, reply -> Json.decode(reply, Committed.class));
  }
}
