using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace Trilha.Simulation.Tests.Careless;

/// <summary>The ways in which a form stores a value. Each has its own message class.</summary>
public enum Field
{
    Plain,
    Converted,
    Complex,
    Element,
    Owned,
    Child,
}

public sealed record PlainSet(string Token);

public sealed record ConvertedSet(string Token);

public sealed record ComplexSet(string Token);

public sealed record ElementSet(string Token);

public sealed record OwnedSet(string Token);

public sealed record ChildSet(string Token);

public class Form
{
    public Guid Id { get; init; } = Guid.NewGuid();
    public int Version { get; set; }
    public string Remark { get; set; } = "";
    public string Plain { get; set; } = "";
    public List<string> Converted { get; set; } = [""];
    public Box Complex { get; set; } = new();
    public Stamp Owned { get; set; } = new();
    public List<Attachment> Children { get; } = [];

    internal List<object> Events { get; } = [];

    /// <summary>Writes a token, and returns the message that says so. A second call changes only the version.</summary>
    public object Set(Field field, string token)
    {
        Version++;
        if (field == Field.Child && !Children.Exists(child => child.Text == token))
            Children.Add(new() { Text = token });
        return field switch
        {
            Field.Plain => new PlainSet(Plain = token),
            Field.Converted => new ConvertedSet(Converted[0] = token),
            Field.Complex => new ComplexSet(Complex.Text = token),
            Field.Element => new ElementSet(((ListForm)this).Elements[0].Text = token),
            Field.Owned => new OwnedSet(Owned.Text = token),
            _ => new ChildSet(token),
        };
    }
}

/// <summary>EF Core restores an entity with a complex collection differently, so only some forms have one.</summary>
public sealed class ListForm : Form
{
    public List<Box> Elements { get; set; } = [new()];
}

public sealed class Box
{
    public string Text { get; set; } = "";
}

public sealed class Stamp
{
    public string Text { get; set; } = "";
}

public sealed class Attachment
{
    public Guid Id { get; private set; }
    public Guid FormId { get; private set; }
    public string Text { get; set; } = "";
}

public sealed class FormsDb(DbContextOptions<FormsDb> options) : DbContext(options)
{
    public const string Module = "forms";

    public DbSet<Form> Forms => Set<Form>();

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        ValueComparer<List<string>> byContent = new(
            (a, b) => a!.SequenceEqual(b!),
            list => list.Count,
            list => list.ToList()
        );
        var form = modelBuilder.Entity<Form>();
        form.Property(each => each.Version).IsConcurrencyToken();
        form.Property(each => each.Converted)
            .HasConversion(list => list[0], text => new List<string> { text }, byContent);
        form.ComplexProperty(each => each.Complex);
        form.OwnsOne(each => each.Owned);
        modelBuilder.Entity<ListForm>().ComplexCollection(each => each.Elements).ToJson();
    }
}
