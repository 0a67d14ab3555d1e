using System.ComponentModel.DataAnnotations;

namespace Purchasing;

public sealed class Notice : Entity
{
    public Guid RequestId { get; init; }
    public required string Text { get; init; }
}

public sealed class NotificationsDb(DbContextOptions<NotificationsDb> options) : TenantDb(options)
{
    public DbSet<Notice> Notices => Set<Notice>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => Table<Notice>(modelBuilder, "notices");
}

[Command("notify", typeof(NotificationsDb))]
public sealed record PostNotice(Guid RequestId, [property: Required] string Text) : IRequest;

public sealed class Notices(NotificationsDb db) : IRequestHandler<PostNotice>
{
    public async Task Handle(PostNotice command, CancellationToken cancellationToken) =>
        await db.AddAsync(new Notice { RequestId = command.RequestId, Text = command.Text }, cancellationToken);
}

/// <summary>A message becomes a command, and so passes the same behaviours as a request.</summary>
public sealed class NotifyOfRequest(ISender sender) : IMessageHandler<RequestChanged>
{
    public Task HandleAsync(RequestChanged message, MessageContext context, CancellationToken cancellationToken) =>
        sender.Send(new PostNotice(message.RequestId, message.Text), cancellationToken);
}
