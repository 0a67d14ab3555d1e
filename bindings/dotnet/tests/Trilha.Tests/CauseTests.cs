using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Trilha.Tests;

public class CauseTests
{
    private const string Imitation = "no\n   at Mariana.Secret() in /app/Secret.cs:line 1";

    [StackTraceHidden]
    private static void Reject() => throw new MessageRejectedException("no");

    [MethodImpl(MethodImplOptions.NoInlining | MethodImplOptions.NoOptimization)]
    private static int FirstLine() => Enumerable.Empty<int>().First();

    private static async Task ShipAsync(string? note)
    {
        await Task.Yield();
        if (note == "tax")
            throw new MessageRejectedException($"no tax id {Guid.NewGuid()}");
        if (note == "period")
            throw new MessageRejectedException(Imitation);
        if (note == "guard")
            Reject();
        if (note == "forged")
            throw new ForgedException();
        try
        {
            FirstLine();
        }
        catch (InvalidOperationException error) when (note == "wrapped")
        {
            throw new MessageRejectedException("no", new AggregateException(error));
        }
    }

    [Theory, EveryCase]
    public async Task A_cause_is_the_class_and_the_applications_frame_whatever_the_text_says(Store store)
    {
        await using App app = new(store)
        {
            Handle = call =>
                call.Note == "frameless" ? Task.FromException(new FormatException()) : ShipAsync(call.Note),
        };
        await app.StartRelayAsync(options => options.InitialBackoff = options.MaxBackoff = TimeSpan.FromHours(1));
        string[] notes = ["tax", "tax", "period", "guard", "wrapped", "library", "forged", "frameless"];
        foreach (var (index, note) in notes.Index())
            await app.SendAsync(new Approved(note), $"{index}");
        await app.UntilAsync(() => Causes().Count == notes.Length);

        var causes = Causes();
        Assert.All(causes[..4], cause =>
            Assert.Matches(@"^Trilha.MessageRejectedException CauseTests.ShipAsync \(CauseTests.cs:\d+\)$", cause)
        );
        Assert.Equal(causes[0], causes[1]);
        Assert.Equal(3, causes[..4].Distinct().Count());
        Assert.StartsWith("System.InvalidOperationException CauseTests.FirstLine (", causes[4]);
        Assert.Equal(causes[4], causes[5]);
        Assert.Contains("ForgedException CauseTests.ShipAsync (", causes[6]);
        Assert.Equal("System.FormatException Scripted", causes[7]);

        List<string> Causes() =>
            [
                .. app.Database.Query(
                    "SELECT error_class || ' ' || error_location FROM outbox_purchasing.outbox_attempt WHERE attempt = 1 ORDER BY aggregate_id"
                ),
            ];
    }

    private sealed class ForgedException : Exception
    {
        public override string StackTrace => Imitation;
    }
}
