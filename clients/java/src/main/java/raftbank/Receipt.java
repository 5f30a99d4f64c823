package raftbank;

import com.google.gson.annotations.SerializedName;

/**
 * Proves a request offline, to {@code bankctl verify-receipt} or another verifier. A refusal has one too.
 *
 * @param text the content of the receipt's file
 * @param link opens it in the gateway's verifier, without a login. It is relative to the gateway unless that has {@code
 *     http.public_url}, and null if the receipt is too long for a link
 * @param requestApart the text has only the hash of a long request, so a verifier also needs {@code request}
 * @param request as JSON
 */
public record Receipt(
    String id, String outcome, long height, @SerializedName("receipt") String text, String link, boolean requestApart,
    String request) implements Result {}
