using MediatR;
using Purchasing;
using Quartz;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddPurchasing(builder.Configuration).AddDelivery();
builder
    .Services.AddQuartz(quartz =>
        quartz.ScheduleJob<ReminderJob>(trigger => trigger.WithCronSchedule(builder.Configuration["Reminders"]!))
    )
    .AddQuartzHostedService();
await builder.Build().RunAsync();

/// <summary>The application's scheduler keeps its jobs. What a job saves produces messages like any other save.</summary>
[DisallowConcurrentExecution]
internal sealed class ReminderJob(IServiceScopeFactory scopes) : IJob
{
    public async ValueTask Execute(IJobExecutionContext context, CancellationToken cancellationToken)
    {
        foreach (var tenant in Caller.Tenants)
        {
            Caller.Current = new(tenant, "scheduler", "remind");
            await using var scope = scopes.CreateAsyncScope();
            await scope.ServiceProvider.GetRequiredService<ISender>().Send(new RemindVoters(), cancellationToken);
        }
    }
}
