using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha.Specification.Tests;

public class InterceptionData<TSetup> : InterceptionTestBase.InterceptionFixtureBase
    where TSetup : Setup, new()
{
    protected override string StoreName => "Interception";
    protected override ITestStoreFactory TestStoreFactory => new TSetup();
    protected override bool ShouldSubscribeToDiagnosticListener => true;

    protected override IServiceCollection InjectInterceptors(
        IServiceCollection serviceCollection,
        IEnumerable<IInterceptor> injectedInterceptors
    ) => base.InjectInterceptors(TestStoreFactory.AddProviderServices(serviceCollection), injectedInterceptors);
}
