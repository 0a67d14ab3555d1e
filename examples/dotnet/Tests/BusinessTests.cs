namespace Tests;

public class BusinessTests : Scenario
{
    private string States => Column("\"State\" || cardinality(\"Voters\")", "approval_requests");
    private string Entries => Column("\"Amount\"", "budget_entries");
    private string Available => Column("\"Available\"", "budget_limits WHERE \"TenantId\" = 'acme'");

    [Fact]
    public async Task The_last_vote_without_budget_is_kept_in_Returned_with_no_approval_and_no_entry()
    {
        Assert.Equal(VoteOutcome.ReturnedForBudget, await LastVoteAsync(await AwaitingLastVoteAsync(1001)));
        Assert.Equal(("Returned2", "", "1000 1000 1500"), (States, Entries, Available));
        Assert.Equal("returned: the cost centre has only 1000 left", Messages);
    }

    [Fact]
    public async Task Two_last_votes_at_once_cannot_exceed_a_limit_that_they_share()
    {
        var (office, fleet, holder) = (
            await AwaitingLastVoteAsync(800),
            await AwaitingLastVoteAsync(800, "fleet"),
            Db().Database
        );
        using var held = holder.BeginTransaction();
        holder.ExecuteSqlRaw("SELECT FROM budget_limits FOR UPDATE");
        var votes = Task.WhenAll(LastVoteAsync(office), LastVoteAsync(fleet));
        await Wait.UntilAsync(() =>
            Count("pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'") == 2
        );
        held.Rollback();
        Assert.Equal([VoteOutcome.Approved, VoteOutcome.ReturnedForBudget], (await votes).Order());
        Assert.Equal(("Approved2 Returned2", "800", "200 700 1000"), (States, Entries, Available));
    }

    [Fact]
    public async Task A_vote_needs_the_current_version_and_revision_and_a_new_voter_of_the_tenant()
    {
        var id = await AwaitingLastVoteAsync(100);
        Assert.Equal("VOTE_ALREADY_EXISTS", await CodeOf(LastVoteAsync(id, "manager")));
        Assert.Equal("REVISION_CONFLICT", await CodeOf(SendAsync(new CastVote(id, 2, 2), "director")));
        Assert.Equal("REQUEST_NOT_FOUND", await CodeOf(SendAsync(new CastVote(id, 1, 2), "director", "globex")));
        Assert.Equal(
            "VERSION_CONFLICT",
            await CodeOf(Task.WhenAll(LastVoteAsync(id), LastVoteAsync(id, "controller")))
        );
        Assert.Equal(("Approved2", "100", "approved"), (States, Entries, Messages));

        static async Task<string> CodeOf(Task refused) =>
            (await Assert.ThrowsAsync<DomainException>(() => refused)).Code;
    }

    [Fact]
    public async Task A_technical_failure_undoes_the_vote_with_its_entry_and_audit_row()
    {
        var id = await AwaitingLastVoteAsync(100);
        BreakOutbox();
        Assert.Contains("division by zero", (await Record.ExceptionAsync(() => LastVoteAsync(id))).Message);
        Assert.Equal(("Pending1", "", "1000 1000 1500", 1), (States, Entries, Available, Count("core.audit_tenant")));
    }

    [Fact]
    public async Task An_effective_version_its_obligation_and_its_message_are_atomic()
    {
        var id = await AwaitingLastVoteAsync(100);
        await LastVoteAsync(id);
        foreach (var amount in new[] { 120, 90 })
            await SendAsync(new IssueOrder(id, "paper-mill", amount));
        BreakOutbox();
        Assert.Contains(
            "division by zero",
            (await Record.ExceptionAsync(() => SendAsync(new IssueOrder(id, "paper-mill", 500)))).Message
        );
        Assert.Equal(("-30 20 100", 2), (Entries, Count("order_versions")));
        Assert.Equal(
            "120 90",
            Column("payload::json ->> 'amount'", "outbox_purchasing.outbox_message", "aggregate_sequence")
        );
    }

    [Fact]
    public void Audit_actions_follow_the_convention() => AuditConvention.Check(typeof(PurchasingDb).Assembly);
}
