using System.Text.Json;

namespace Invoices;

/// <summary>The code is stable, and listed in docs/reference/error-codes.md.</summary>
internal sealed class TrilhaException(string code, string text) : Exception($"{text} [{code}]")
{
    public string Code => code;
}

/// <summary>The calls of libtrilha that need no handle.</summary>
internal static class Trilha
{
    /// <summary>New connections of the string's login use this password.</summary>
    public static void SetPassword(string connectionString, string password)
    {
        Native.Error error = default;
        Native.Check(Native.trilha_password_set(connectionString, password, ref error), error);
    }

    /// <summary>Runs a job that names its own database. Cancelling ends the wait, but not the job.</summary>
    public static Task<JsonElement> CallAsync(string job, object arguments, CancellationToken cancellationToken) =>
        Task.Run(
                () =>
                {
                    Native.Error error = default;
                    Native.Check(
                        Native.trilha_async_call(
                            0,
                            job,
                            JsonSerializer.Serialize(arguments),
                            0,
                            0,
                            out nint json,
                            ref error
                        ),
                        error
                    );
                    return JsonElement.Parse(Native.TakeString(json));
                },
                cancellationToken
            )
            .WaitAsync(cancellationToken);
}
