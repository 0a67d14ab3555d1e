using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Finds the savepoint statements in an application's raw SQL, so that unsaved messages follow them as they follow EF Core's savepoints.</summary>
internal static partial class RawSavepoints
{
    /// <summary>Call it after the SQL has run. Failed SQL may have run in part, so the savepoints that it may have created become unknown.</summary>
    public static void Apply(string sql, TransactionRecord record, bool hasFailed)
    {
        if (!Keyword().IsMatch(sql))
            return;
        var code = QuotedOrComment().Replace(sql, token => token.Groups["identifier"].Success ? token.Value : " ");
        foreach (Match statement in Statement().Matches(code))
        {
            var quoted = statement.Groups["quoted"];
            var name = quoted.Success ? quoted.Value : statement.Groups["plain"].Value.ToLowerInvariant();
            var (rollsBack, releases) = (statement.Groups["rollback"].Success, statement.Groups["release"].Success);
            if (hasFailed && (rollsBack || releases))
                continue;
            if (hasFailed)
                record.ForgetSavepoints(name);
            else if (rollsBack)
                record.RolledBackTo(name);
            else if (releases)
                record.SavepointReleased(name);
            else
                record.SavepointCreated(name);
        }
    }

    [GeneratedRegex(@"\b(savepoint|rollback|release)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Keyword();

    [GeneratedRegex(
        """(?<identifier>"[^";]*")|"[^"]*"|\b[Ee]'(?>[^'\\]+|\\.|'')*'|'[^']*'|(?<tag>\$\w*\$).*?\k<tag>|--[^\n]*|/\*.*?\*/""",
        RegexOptions.Singleline
    )]
    private static partial Regex QuotedOrComment();

    [GeneratedRegex(
        """
            (\A|;) \s*
            ( savepoint | ( (?<release>release) | (?<rollback>rollback) (\s+(work|transaction))? \s+to ) (\s+savepoint)? )
            \s+ ( (?<plain>\w+) | "(?<quoted>[^"]+)" ) \s* (?=;|\z)
            """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Statement();
}
