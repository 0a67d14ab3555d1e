// The first handler of a marked entry has the bug that the table public.bugs names. It then sends a mail, which is a log line that no transaction can undo.
using Microsoft.EntityFrameworkCore;

static class Bugs
{
    /// <summary>As an entry's WorkMs.</summary>
    public const int Marked = 999999;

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
