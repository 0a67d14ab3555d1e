using System.Buffers;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Trilha;

/// <summary>Passes on only a request that is signed as in Standard Webhooks, recent, and within a size.</summary>
internal sealed class SignedEndpoint(
    string? secret,
    int bodyBytesMax,
    Func<HttpContext, byte[], Task<IResult>> handle,
    Action<string> reportRefusal
)
{
    private const string Prefix = "whsec_";
    private const int KeyBytesMin = 24,
        KeyBytesMax = 64,
        ToleranceSeconds = 300,
        ReportIntervalMs = 60_000;

    private readonly List<byte[]> keys = KeysOf(secret);
    private long nextReportAt;

    public async Task ReceiveAsync(HttpContext http) =>
        await (await AnswerAsync(http).ConfigureAwait(false)).ExecuteAsync(http).ConfigureAwait(false);

    private static List<byte[]> KeysOf(string? secret) =>
        [
            .. (secret ?? "")
                .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)
                .DefaultIfEmpty("")
                .Select(each =>
                {
                    var key = new byte[KeyBytesMax];
                    return
                        each.StartsWith(Prefix, StringComparison.Ordinal)
                        && Convert.TryFromBase64String(each[Prefix.Length..], key, out var size)
                        && size >= KeyBytesMin
                        ? key[..size]
                        : throw new ArgumentException(
                            $"The endpoint's secret is {(each.Length == 0 ? "missing" : "malformed")}. Give it the sender's: {Prefix} and {KeyBytesMin} to {KeyBytesMax} bytes in base64, "
                                + "such as the output of `openssl rand -base64 32`.",
                            nameof(secret)
                        );
                }),
        ];

    // 401 makes Trilha's sender retry, so a wrong secret causes no dead letters.
    private IResult Unsigned(string detail)
    {
        var (now, due) = (Environment.TickCount64, Interlocked.Read(ref nextReportAt));
        if (now >= due && Interlocked.CompareExchange(ref nextReportAt, now + ReportIntervalMs, due) == due)
            reportRefusal(detail);
        return ErrorCodeResult.Problem(StatusCodes.Status401Unauthorized, "WEBHOOK_UNAUTHORIZED", detail);
    }

    private async Task<IResult> AnswerAsync(HttpContext http)
    {
        var headers = http.Request.Headers;
        if (http.Request.ContentLength > bodyBytesMax)
            return TooLarge(http);
        // The real clock, as the sender's, even where a test has replaced the application's.
        if (
            !uint.TryParse(
                headers["webhook-timestamp"],
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out var sentAt
            )
            || Math.Abs(DateTimeOffset.UtcNow.ToUnixTimeSeconds() - sentAt) > ToleranceSeconds
        )
        {
            return Unsigned(
                "The header webhook-timestamp is missing, or more than five minutes from this server's time."
            );
        }
        if (await ReadBodyAsync(http).ConfigureAwait(false) is not { } body)
            return TooLarge(http);

        byte[] signed = [.. Encoding.UTF8.GetBytes($"{headers["webhook-id"]}.{sentAt}."), .. body];
        var given = headers["webhook-signature"].ToString().Split(' ').Select(Encoding.UTF8.GetBytes).ToList();
        var expected = keys.Select(key =>
            Encoding.UTF8.GetBytes("v1," + Convert.ToBase64String(HMACSHA256.HashData(key, signed)))
        );
        return expected.Any(own => given.Exists(signature => CryptographicOperations.FixedTimeEquals(signature, own)))
            ? await handle(http, body).ConfigureAwait(false)
            : Unsigned(
                "The signature does not match. Give both sides the same secret, and let nothing change or consume the body."
            );
    }

    private async Task<byte[]?> ReadBodyAsync(HttpContext http)
    {
        ArrayBufferWriter<byte> body = new();
        while (body.WrittenCount <= bodyBytesMax)
        {
            var size = await http
                .Request.Body.ReadAsync(body.GetMemory(4096), http.RequestAborted)
                .ConfigureAwait(false);
            if (size == 0)
                return body.WrittenSpan.ToArray();
            body.Advance(size);
        }
        return null;
    }

    private IResult TooLarge(HttpContext http)
    {
        if (HttpProtocol.IsHttp11(http.Request.Protocol))
            http.Response.Headers.Connection = "close";
        return ErrorCodeResult.Problem(
            StatusCodes.Status413PayloadTooLarge,
            "PAYLOAD_TOO_LARGE",
            $"The body may have at most {bodyBytesMax} bytes."
        );
    }
}
