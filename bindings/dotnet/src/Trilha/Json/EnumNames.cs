using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>Reads an enum's member by its name, unless the application converts that enum itself.</summary>
/// <remarks>Messages are written with numbers, because the last release reads only those.</remarks>
internal sealed class EnumNames : JsonConverterFactory
{
    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> Readers = [];

    /// <summary>The serializer has no converter that reads names and writes numbers, and cannot classify a union whose case has a custom one. So names take a second read.</summary>
    public static object? Deserialize(ReadOnlySpan<byte> payload, Type type, JsonSerializerOptions options)
    {
        try
        {
            return JsonSerializer.Deserialize(payload, type, options);
        }
        catch (JsonException)
        {
            var reader = Readers.GetValue(options, own => new(own) { Converters = { new EnumNames() } });
            return JsonSerializer.Deserialize(payload, type, reader);
        }
    }

    public override bool CanConvert(Type typeToConvert) =>
        typeToConvert.IsEnum && !typeToConvert.IsDefined(typeof(JsonConverterAttribute), inherit: false);

    public override JsonConverter CreateConverter(Type typeToConvert, JsonSerializerOptions options) =>
        new JsonStringEnumConverter().CreateConverter(typeToConvert, options);
}
