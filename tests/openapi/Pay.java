import java.util.List;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.AccountsApi;
import org.openapitools.client.api.ChainApi;
import org.openapitools.client.api.PaymentsApi;
import org.openapitools.client.model.Batch;
import org.openapitools.client.model.DrawStep;
import org.openapitools.client.model.NewStep;
import org.openapitools.client.model.NewTransaction;
import org.openapitools.client.model.Problem;
import org.openapitools.client.model.Row;
import org.openapitools.client.model.RowResult;
import org.openapitools.client.model.Transfer;
import org.openapitools.client.model.TransferStep;

/** Uses the Java client that openapi-generator writes. Arguments: the URL and the token. */
public final class Pay {
  private static void expect(String got, String want) {
    if (!want.equals(got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
  }

  public static void main(String[] arguments) throws Exception {
    ApiClient client = new ApiClient();
    client.updateBaseUri(arguments[0]);
    client.setRequestInterceptor(request -> request.header("Authorization", "Bearer " + arguments[1]));
    PaymentsApi payments = new PaymentsApi(client);

    List<Row> rows = List.of(new Row().id("java-1").from("ada").to("shop").amount("1.00"),
        new Row().id("java-2").from("ada").to("shop").amount("999"));
    List<RowResult> results = payments.batch(new Batch().transfers(rows), null).getResults();
    expect(results.get(0).getOutcome() + " " + results.get(1).getCode(), "committed novel");

    DrawStep draw = new DrawStep().op(DrawStep.OpEnum.DRAW).from(List.of("ada")).to("shop").amount("2.00");
    TransferStep fee = new TransferStep().op(TransferStep.OpEnum.TRANSFER).from("shop").to("fees").amount("0.30");
    NewTransaction sale = new NewTransaction().steps(List.of(new NewStep(draw), new NewStep(fee)));
    expect(payments.transaction("java-3", sale, null).getEffects().get(0).getAmount(), "2.00");

    try {
      payments.transfer("java-4", new Transfer().from("ada").to("shop").amount("999"), null);
      expect("a payment", "a refusal");
    } catch (ApiException refusal) {
      expect(client.getObjectMapper().readValue(refusal.getResponseBody(), Problem.class).getCode(), "novel");
    }

    expect(new ChainApi(client).getRequest("java-3").getSteps().get(1).getOp(), "novel");
    expect(new AccountsApi(client).balance("ada", "0").getBalance(), "100.00");
  }
}
