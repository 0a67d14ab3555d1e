namespace Trilha;

/// <summary>A destination that gets each message as a CloudEvent, signed as in Standard Webhooks.</summary>
public sealed class WebhookOptions
{
    /// <summary>The receiver's address. Redirects are not followed.</summary>
    public string? Url { get; set; }

    /// <summary><c>whsec_</c> and 24 to 64 random bytes in base64. During a rotation, give the new and the old one with a space between them.</summary>
    public string? Secret { get; set; }

    /// <summary>Loopback and private ranges that the receiver may be in, such as <c>10.0.0.0/8</c>. By default it must have a public address.</summary>
    public IList<string> AllowedNetworks { get; } = [];

    /// <summary>More headers for each request, such as <c>Authorization</c>.</summary>
    public IDictionary<string, string> Headers { get; } =
        new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>By default the body is the whole event. With false it is only the payload, and the attributes are headers, which the signature does not cover.</summary>
    public bool Structured { get; set; } = true;

    /// <summary>Gives every correction its own <c>webhook-id</c>, not only one whose earlier attempts were all refused.</summary>
    public bool IdPerRevision { get; set; }

    /// <summary>A PEM file with the authorities to trust, in place of the system's.</summary>
    public string? CaFile { get; set; }

    /// <summary>The URL of an HTTP proxy. The environment's proxy is not used.</summary>
    public string? Proxy { get; set; }

    /// <summary>Its own retries, time limit, concurrency and rate.</summary>
    public HandlerLimits? Limits { get; set; }

    internal WebhookArguments ToArguments(string destination)
    {
        if (string.IsNullOrWhiteSpace(Url) || string.IsNullOrWhiteSpace(Secret))
        {
            throw new InvalidOperationException(
                $"The webhook \"{destination}\" needs a Url and a Secret. Set them in AddTrilhaRelay, or under Trilha:Relay:Webhooks:{destination}. "
                    + "A secret is whsec_ and the output of `openssl rand -base64 32`."
            );
        }
        Dictionary<string, string> headers = new(Headers, StringComparer.OrdinalIgnoreCase);
        headers.Remove("Authorization", out var authorization);
        return new(
            destination,
            Url.Trim(),
            Secret.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries),
            Structured,
            [.. AllowedNetworks],
            authorization?.Trim(),
            [.. headers.Select(header => $"{header.Key}: {header.Value?.Trim()}")],
            RelayOptions.NullIfEmpty(CaFile),
            RelayOptions.NullIfEmpty(Proxy),
            IdPerRevision
        )
        {
            Limits = Limits,
        };
    }
}
