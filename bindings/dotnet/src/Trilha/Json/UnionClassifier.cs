using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>Reads a union's case by the names of its properties, if they tell the cases apart.</summary>
/// <remarks>Its base class would also refuse to write any other union, which a receiver with a class of its own may read.</remarks>
internal sealed class UnionClassifier(JsonSerializerOptions options) : JsonUnionTypeStructuralClassifier
{
    /// <summary>The application's classifiers go first.</summary>
    public static void AddLast(JsonSerializerOptions options)
    {
        if (options.TypeClassifiers.OfType<UnionClassifier>().FirstOrDefault() is { } earlier)
            options.TypeClassifiers.Remove(earlier);
        options.TypeClassifiers.Add(new UnionClassifier(options));
    }

    public override bool CanClassify(JsonTypeClassifierContext context)
    {
        try
        {
            return base.CanClassify(context) && CreateJsonClassifier(context, options) is not null;
        }
        catch (NotSupportedException)
        {
            return false;
        }
    }
}
