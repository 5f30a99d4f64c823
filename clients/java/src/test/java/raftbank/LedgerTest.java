package raftbank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.nio.file.Files;
import java.time.Duration;
import java.time.LocalDate;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import raftbank.testing.Ledger;

/** Every call against a real ledger, which needs RAFTBANK_BIN or bankctl in PATH. */
class LedgerTest {
  private final Ledger ledger = Ledger.start("--asset", "EUR", "--accounts", "ada:100,promo:3,shop:0,fees:0");
  private final Bank bank = ledger.bank();

  record Period(LocalDate closedThrough) {}

  static BigDecimal eur(String amount) {
    return new BigDecimal(amount);
  }

  static Transfer pay(String amount) {
    return Transfer.of("ada", "shop", eur(amount));
  }

  static Hold hold(String amount) {
    return Hold.of("ada", "shop", eur(amount), Duration.ofHours(1));
  }

  static void assertValues(String expected, Object... values) {
    assertEquals("[" + expected + "]", Arrays.toString(values));
  }

  @Test
  void holdOnSeveralAccounts() {
    Hold ride = Hold.of(List.of("promo", "ada"), "shop", eur("10"), Duration.ofHours(1));
    assertValues("7.00", bank.hold("ride", ride).effects().get(1).amount());
    assertValues("1.00", bank.capture("paid", Capture.of("ride", eur("4"))).effects().get(1).amount());
    HoldState.Source last = bank.getHold("ride").sources().get(1);
    assertValues("ada, 7.00, 0.00, 1.00", last.account(), last.amount(), last.held(), last.captured());
    assertValues("4.00", bank.accountsByBalance("*", eur("0.01"), eur("4")).map(Account::balance).toArray());
  }

  private List<Event> events(EventOptions options) {
    List<Event> events = new ArrayList<>();
    bank.events(options.untilCaughtUp()).forEach(events::add);
    return events;
  }

  @AfterEach
  void stop() {
    ledger.close();
    assertFalse(Files.exists(ledger.directory()));
  }

  @Test
  void payments() {
    assertTrue(bank.dryRun().transfer("..", pay("50")).dryRun());
    Committed paid = bank.transfer("..", pay("1E+1"), WriteOption.metadata(Map.of("order", "a&b c")),
        WriteOption.metadata(Map.of("x", "y")));
    assertValues("90.00", paid.balances().get("ada"));
    bank.refund("r1", Refund.of("..", eur("4")));
    Request.Payment payment = bank.request("..").payment();
    assertValues("partly_refunded, 4.00", payment.state(), payment.amounts().get(0).refunded());
    assertValues("100.00", bank.refundAll("r2", RefundAll.of("..")).balances().get("ada"));
    List<Request> found = bank.search(Search.ALL.metadata("order", "a&b c").amount(eur("10"))).toList();
    assertValues("10.00", found.get(found.size() - 1).movements().get(0).amount());

    Cash cash = Cash.of("shop", eur("7")).withAsset("EUR");
    bank.deposit("in", cash, WriteOption.date(LocalDate.of(2020, 2, 3)));
    assertValues("7.00", bank.balanceAt("shop", "2020-02-03").balance());
    assertValues("0.00", bank.withdraw("out", cash).balances().get("shop"));
    Draw draw = Draw.of(List.of("promo", "ada"), "shop", eur("5"));
    assertValues("2.00", bank.draw("draw", draw).effects().get(1).amount());
    assertValues("5.00", bank.sweep("sweep", Sweep.of(List.of("shop"), "fees")).effects().get(0).amount());

    RefusedException refusal =
        assertThrows(RefusedException.class, () -> bank.linked("cart", List.of(pay("1"), pay("999"))));
    assertValues("insufficient_funds, cart, ada, 1", refusal.code(), refusal.id(), refusal.account(), refusal.step());
    assertThrows(IdReusedException.class, () -> bank.transfer("..", pay("11")));
    assertEquals("unknown_account", assertThrows(WrongUsageException.class, () -> bank.balance("nobody")).code());

    Receipt receipt = bank.accountReceipt("draw", "promo");
    assertTrue(receipt.link().startsWith("/check#") && receipt.request().startsWith("{"));
    assertNotEquals(bank.receipt("draw").text(), receipt.text());
  }

  @Test
  void holdsAndSteps() {
    bank.hold("h1", hold("10"));
    bank.adjust("more", Adjust.of("h1").withAmount(eur("20")).withExpiresIn(Duration.ofHours(2)));
    bank.capture("part", Capture.of("h1", eur("5")).withKeepOpen());
    HoldState open = bank.getHold("h1");
    assertValues(HoldState.OPEN + ", 15.00, 5.00", open.status(), open.held(), open.captured());
    Request.PaymentAmount figures = bank.request("h1").payment().amounts().get(0);
    assertValues("20.00, 15.00", figures.amount(), figures.unpaid());
    assertEquals(Duration.ofHours(2), Duration.between(bank.request("more").time(), open.expires()));
    assertEquals(List.of(open), bank.holds("ada").toList());
    assertValues("15.00", bank.balance("ada").held());
    assertValues("20.00", bank.captureAll("rest", CaptureAll.of("h1")).balances().get("shop"));
    bank.hold("h2", hold("1"));
    bank.voidHold("void", VoidHold.of("h2"));
    assertEquals(0, bank.allHolds().count());

    Committed sale = bank.transaction("sale", List.of(pay("10"), Transfer.of("shop", "fees", eur("1")),
        Open.of("kim").withOverdraft(Overdraft.UNLIMITED), hold("9").withId("h3"), Capture.of("h3", eur("2"))));
    bank.refundAll("back", RefundAll.of("sale").withStep(0));
    assertValues("1.00, 10.00", bank.balance("fees").balance(), bank.request("sale").refundable().get(0).refunded());
    assertEquals(Overdraft.UNLIMITED, bank.balance("kim").overdraft());

    List<Event> events = events(EventOptions.ALL.from(sale.height()));
    Event first = events.get(0);
    Event last = events.get(4);
    assertValues("sale/0, sale, false", first.id(), first.requestId(), first.last());
    assertValues(Verbs.CAPTURE + ", h3, true", last.verb(), last.holdId(), last.last());
    assertEquals("sale", events(EventOptions.ALL.after(last.cursor())).get(0).refundOf());
  }

  @Test
  void controls() {
    bank.open("open", Open.of("kim").withAsset("EUR"));
    bank.annotate("note", "kim", Map.of("tier", "gold"));
    bank.setOverdraft("limit", "kim", Overdraft.of(eur("5")));
    bank.freeze("freeze", "kim");
    Balance kim = bank.balance("kim");
    assertValues("{tier=gold}, Optional[5.00], true", kim.metadata(), kim.overdraft().limit(), kim.frozen());
    bank.unfreeze("thaw", "kim");
    bank.closeAccount("close", "kim");
    assertTrue(bank.accounts("k*").findFirst().orElseThrow().closed());
    assertTrue(bank.allAccounts().map(Account::name).toList().containsAll(List.of("ada", "kim", "shop")));
    assertValues("100.00", bank.attest("sums", "a*").totals().get(0).positive());

    bank.closePeriod("books", LocalDate.of(2020, 1, 31));
    bank.reopenPeriod("again", LocalDate.of(2020, 1, 11));
    assertEquals(LocalDate.of(2020, 1, 10), bank.call(Call.get("/v1/period"), Period.class).closedThrough());
    Call credit = Call.post("raw", "/v1/credits", Map.of("account", "shop", "amount", eur("3.10")));
    assertValues("3.10", bank.call(credit, Committed.class).balances().get("shop"));
    String journal = bank.call(Call.get("/v1/export").with("format", "hledger"), String.class);
    assertTrue(journal.contains("raw") && !journal.contains("raftbank end"));
  }

  @Test
  void concurrentBatchesAndPages() {
    IntStream.range(0, 3).parallel().forEach(payer -> {
      List<BatchTransfer> rows = IntStream.range(0, 400)
          .mapToObj(at -> BatchTransfer.of("b" + payer + "." + at, pay(at == 7 ? "999" : "0.01"))).toList();
      assertTrue(bank.dryRun().transfers(rows.subList(0, 9)).get(8).committed().dryRun());
      assertInstanceOf(RefusedException.class, bank.transfers(rows).get(7).error());
    });
    assertValues("11.97", bank.history("shop", Reports.Order.NEWEST_FIRST).findFirst().orElseThrow().balance());
    List<Statement> pages = bank.statementPages("shop", Span.ALL).toList();
    assertEquals(2, pages.size());
    assertEquals(bank.statement("shop", Span.ALL).postings(),
        pages.stream().flatMap(page -> page.postings().stream()).toList());
    assertEquals(400, bank.search(Search.ALL.text("b1.").by("dev")).count());
  }

  @Test
  void streamOutlivesAViewButNotAnInterrupt() {
    Iterator<Event> events = bank.events(EventOptions.ALL).iterator();
    bank.withTimeout(ChronoUnit.FOREVER.getDuration()).close();
    assertTrue(events.hasNext());
    Thread.currentThread().interrupt();
    assertEquals("aborted", assertThrows(NotExecutedException.class, () -> events.forEachRemaining(each -> {})).code());
    assertThrows(NotExecutedException.class, () -> bank.transfer("a", pay("1")));
    assertTrue(Thread.interrupted());
    assertTrue(assertThrows(IllegalStateException.class, () -> Ledger.start("--no-such-flag")).getMessage()
        .contains("--no-such-flag"));
  }
}
