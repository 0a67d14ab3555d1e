using System.Text;
using System.Text.RegularExpressions;

namespace Trilha.Tests;

/// <summary>Finds the requests of one PostgreSQL connection that commit. A prepared COMMIT is sent as its name.</summary>
public sealed partial class CommitFinder
{
    private string? prepared;

    public bool Commits(ReadOnlySpan<byte> request)
    {
        var text = Encoding.Latin1.GetString(request);
        if (Preparation().Match(text) is not { Success: true, Groups: var parse })
            return text.Contains("COMMIT\0", StringComparison.Ordinal) || Binds(text);
        prepared = parse[1].Value;
        return Binds(text);
    }

    [GeneratedRegex(@"(_(?:p|auto)\d+)\x00\s*COMMIT\x00")]
    private static partial Regex Preparation();

    // In a Bind message, the name follows the empty name of the portal.
    private bool Binds(string text) =>
        prepared is not null && text.Contains($"\0{prepared}\0", StringComparison.Ordinal);
}
