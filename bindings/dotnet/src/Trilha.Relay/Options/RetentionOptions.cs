namespace Trilha;

/// <summary>How long rows are kept. Periods that would let an effect repeat are refused.</summary>
public sealed class RetentionOptions
{
    /// <summary>Delivered messages: 30 days by default, and at least <see cref="RestoreWindow"/>.</summary>
    public TimeSpan Messages { get; set; } = TimeSpan.FromDays(30);

    /// <summary>Inbox rows, by which a duplicate is recognised: 60 days by default, and at least both windows together.</summary>
    public TimeSpan Inbox { get; set; } = TimeSpan.FromDays(60);

    /// <summary>The receipts of purged messages. By default they stay.</summary>
    public TimeSpan? Receipts { get; set; }

    /// <summary>The sequence counters of idle aggregates: at least <see cref="Messages"/>. By default they stay. Once one is deleted, new aggregates no longer start at sequence 1.</summary>
    public TimeSpan? Aggregates { get; set; }

    /// <summary>An ordered inbox's last sequence of an idle aggregate: at least <see cref="Inbox"/>, and every producer's <see cref="Aggregates"/> plus both windows. By default it stays.</summary>
    public TimeSpan? InboxMarks { get; set; }

    /// <summary>How long after its enqueue a message may be sent again, even by an operator. The default is 30 days.</summary>
    public TimeSpan RetryWindow { get; set; } = TimeSpan.FromDays(30);

    /// <summary>The age of the oldest backup that you might restore. The default is 14 days.</summary>
    public TimeSpan RestoreWindow { get; set; } = TimeSpan.FromDays(14);

    internal Retention ToArguments() =>
        new(
            RelayOptions.Milliseconds(Messages, nameof(Messages)),
            RelayOptions.Milliseconds(Inbox, nameof(Inbox)),
            RelayOptions.Milliseconds(Receipts, nameof(Receipts)),
            RelayOptions.Milliseconds(Aggregates, nameof(Aggregates)),
            RelayOptions.Milliseconds(InboxMarks, nameof(InboxMarks)),
            RelayOptions.Milliseconds(RetryWindow, nameof(RetryWindow)),
            RelayOptions.Milliseconds(RestoreWindow, nameof(RestoreWindow))
        );
}
