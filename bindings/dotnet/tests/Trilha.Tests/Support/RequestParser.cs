using System.Buffers.Binary;

namespace Trilha.Tests;

/// <summary>Follows the messages that one PostgreSQL connection sends. A long request arrives in parts, which can begin and end with any bytes.</summary>
public sealed class RequestParser
{
    private readonly List<byte> header = [];
    private byte type;
    private long bodyLeft;

    /// <summary>Takes the next bytes. The client waits for an answer if they end with a Sync message or a simple query.</summary>
    public bool EndsRequest(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var skipped = (int)Math.Min(bodyLeft, bytes.Length);
            bodyLeft -= skipped;
            if (skipped == 0)
                AddToHeader(bytes[0]);
            bytes = bytes[Math.Max(skipped, 1)..];
        }
        return header.Count == 0 && bodyLeft == 0 && type is ((byte)'S' or (byte)'Q');
    }

    // The messages before the login have no type, and so begin with the zero of their length.
    private void AddToHeader(byte next)
    {
        header.Add(next);
        if (header.Count < (header[0] == 0 ? 4 : 5))
            return;
        type = header[0];
        bodyLeft = Math.Max(0, BinaryPrimitives.ReadInt32BigEndian([.. header[^4..]]) - 4L);
        header.Clear();
    }
}
