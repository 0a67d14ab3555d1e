return await new PlainSide().RunAsync();

/// <summary>EF Core alone, which stores no messages.</summary>
internal sealed class PlainSide : Side;
