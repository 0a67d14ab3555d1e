using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Trilha.Tests;

/// <summary>A PostgreSQL server of one test, which may crash it or change its settings.</summary>
internal sealed class OwnServer : IDisposable
{
    public OwnServer(params string[] options) =>
        Database = new(
            Store.Postgres,
            TestDatabase.FromUrl(
                Run("start", ["--no-fsync", "--owner", $"{Environment.ProcessId}", .. options]).Split('\n')[0]
            )
        );

    public string Folder { get; } = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
    public TestDatabase Database { get; }

    public string Run(string action, params string[] more) =>
        TestDatabase.Run(TestDatabase.Folder("Root") + "tools/private-postgres", [action, Folder, .. more]);

    /// <summary>Restarts with these settings, so that every process has them.</summary>
    public void Set(params (string Name, string Value)[] settings)
    {
        File.AppendAllLines(
            $"{Folder}/data/postgresql.auto.conf",
            settings.Select(setting => $"{setting.Name} = '{setting.Value}'")
        );
        Run("crash");
        Run("resume");
        Database.ClearPool();
        Database.ClearQueryPool();
    }

    /// <summary>Returns the file of the certificate that clients must trust.</summary>
    public string EnableTls()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=127.0.0.1", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        File.WriteAllText(
            $"{Folder}/data/server.crt",
            request
                .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1))
                .ExportCertificatePem()
        );
        File.WriteAllText($"{Folder}/data/server.key", key.ExportPkcs8PrivateKeyPem());
        TestDatabase.Run(
            "sh",
            "-c",
            "cd \"$0\" && chmod 600 server.* && chown --reference=. server.*",
            $"{Folder}/data"
        );
        Set(("ssl", "on"));
        return $"{Folder}/data/server.crt";
    }

    public void Dispose() => Run("stop");
}
