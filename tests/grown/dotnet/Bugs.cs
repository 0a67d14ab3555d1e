// The first handler of a marked entry has the bug that the table public.bugs names. It then sends a mail, which is a log line that no transaction can undo.
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Trilha;

static class Bugs
{
    /// <summary>As an entry's WorkMs.</summary>
    public const int Marked = 999999;

    /// <summary>As an entry's WorkMs: its second handler has one of two bugs, by the entry's number.</summary>
    public const int Unbookable = 999998;

    public static async Task BookAsync(DbContext db, Work work)
    {
        var names = await db.Database.SqlQueryRaw<string>("SELECT name FROM public.bugs").ToListAsync();
        Book(work, names);
    }

    // The two attributes do at once what the JIT does to a busy handler.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static void Book(Work work, List<string> names) => CheckBooking(work, names);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void CheckBooking(Work work, List<string> names)
    {
        if (work.Number == 1 && names.Contains("tax"))
            throw new MessageRejectedException("no tax id");
        if (work.Number == 2 && names.Contains("period"))
            throw new MessageRejectedException("period is closed");
    }

    public static async Task MailAsync(DbContext db, Work work)
    {
        var names = await db.Database.SqlQueryRaw<string>("SELECT name FROM public.bugs").ToListAsync();
        var name = names.FirstOrDefault();
        Console.WriteLine($"bug: {name} in {work.Account}");
        if (name == "slow")
            await Task.Delay(20_000);
        for (List<byte[]> kept = []; name == "leak"; await Task.Delay(20))
        {
            if (kept.Count >= 40)
                continue;
            kept.Add(new byte[10_000_000]);
            Array.Fill(kept[^1], (byte)1);
        }
        Console.WriteLine($"mailed: {work.Account} {work.Number} at {DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()}");
    }
}
