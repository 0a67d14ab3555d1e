using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace Trilha.Simulation.Tests.Careless;

public enum Channel
{
    Event,
    Enqueue,
    EnqueueByKey,
}

/// <summary>One change with its message. The token is unique, and no other edit uses the same field of the form.</summary>
public sealed record Edit(Form Form, Field Field, Channel Channel, string Token)
{
    /// <summary>Whether the message names an entity whose own properties hold the change.</summary>
    public bool IsTraceable => Field <= Field.Complex && Channel != Channel.EnqueueByKey;

    /// <summary>The type of its plain key, which may be one that tells nothing of the entity.</summary>
    public string KeyType { get; init; } = "form";

    public override string ToString() =>
        $"{Channel}{(Channel == Channel.EnqueueByKey ? $" {KeyType}" : "")} {Field} of {Form.GetType().Name} {$"{Form.Id}"[..4]}";
}

/// <summary>What a request may expect, from the most to the least.</summary>
public enum Promise
{
    /// <summary>Rows and messages agree, with no warning and no refusal. Code that clears the context after a failure keeps this.</summary>
    Quiet,

    /// <summary>Rows and messages agree, with no refusal.</summary>
    Exact,

    /// <summary>They agree. A save may be refused.</summary>
    ExactOrRefused,
}

public sealed class WorkFailure(bool isTransient) : Exception
{
    public bool IsTransient => isTransient;
}

/// <summary>Random application code that undoes work, catches errors, and goes on with the same context.</summary>
public sealed class Request(FormsDb db, List<Form> forms, Dice dice)
{
    public List<string> Steps { get; } = [];
    public List<Edit> Edits { get; } = [];

    /// <summary>The edits whose save returned, and that nothing undid.</summary>
    public List<Edit> Confirmed { get; } = [];

    /// <summary>The edits that another writer has stored and announced, so that the request's message would be a repetition.</summary>
    public List<Edit> StoredByOthers { get; } = [];

    /// <summary>The edit that was left unsaved together with its message.</summary>
    public Edit? Abandoned { get; private set; }

    /// <summary>The edit whose event was raised when its change had been saved, and no save followed.</summary>
    public Edit? RaisedAfterLastSave { get; private set; }

    public Promise Promise { get; private set; }
    public bool WasRefused { get; private set; }

    public async Task RunAsync()
    {
        Func<Edit, Task>[] keeping =
        [
            Save,
            Detach,
            WinConflict,
            Retry,
            Dispatch,
            ClearAndRetry,
            ClearAndRetry,
            ClearAndFindItDone,
        ];
        Func<Edit, Task>[] resetting =
        [
            AttachAndUpdate,
            BulkUpdateAndReload,
            Reload,
            Reset,
            LoseConflict,
            AcceptStoredValues,
            FailRemoval,
            FailManagedWork,
            RollBack,
            RollBackToSavepoint,
        ];
        Func<Edit, Task>[] moves = [.. keeping, .. resetting, .. resetting];
        try
        {
            for (var left = 1 + dice.Next(3); left > 0; left--)
            {
                var edit = NewEdit();
                var move = moves[dice.Next(moves.Length)];
                Steps.Add(move.Method.Name);
                await move(edit);
            }
            if (dice.OneIn(8))
                await RaiseAfterLastSave(NewEdit() with { Channel = Channel.Event });
            else if (dice.OneIn(6))
                FailValidation(NewEdit());
        }
        catch (TrilhaException error) when (error.Code == "TRANSACTION_NOT_REPEATABLE")
        {
            WasRefused = true;
        }
        catch (InvalidOperationException error) when (error.Message.Contains("was cleared after"))
        {
            WasRefused = true;
        }
        catch (DbUpdateConcurrencyException) when (Promise == Promise.ExactOrRefused)
        {
            Steps.Add("met a version that had rolled back");
        }
    }

    private async Task Save(Edit edit)
    {
        Apply(edit);
        await SaveAsync();
        Confirmed.Add(edit);
    }

    // As the stores of ASP.NET Core Identity do.
    private async Task AttachAndUpdate(Edit edit)
    {
        if (edit.Field == Field.Element)
            Expect(Promise.ExactOrRefused);
        var message = edit.Form.Set(edit.Field, edit.Token);
        edit.Form.Version--;
        Send(edit, message);
        db.ChangeTracker.DetectChanges();
        db.Attach(edit.Form);
        db.Update(edit.Form).Entity.Version++;
        await SaveAsync();
    }

    private async Task BulkUpdateAndReload(Edit edit)
    {
        if (edit.Field != Field.Plain)
            return;
        await db
            .Forms.Where(form => form.Id == edit.Form.Id)
            .ExecuteUpdateAsync(set => set.SetProperty(form => form.Plain, edit.Token));
        if (dice.OneIn(2))
        {
            Send(edit, new PlainSet(edit.Token));
        }
        else
        {
            Expect(Promise.Exact);
            Apply(edit);
        }
        await ReloadAsync(edit.Form);
        await SaveAsync();
    }

    private async Task Reload(Edit edit)
    {
        // An entry that was taken before the change has not detected it.
        var early = dice.OneIn(2) ? db.Entry(edit.Form) : null;
        Apply(edit);
        await ReloadAsync(edit.Form, early);
        // A reload leaves out complex collections, which the application may have stored with its own SQL.
        await GoOnAsync(edit, edit.IsTraceable && edit.Field != Field.Element);
    }

    private Task Reset(Edit edit)
    {
        Apply(edit);
        db.Entry(edit.Form).State = EntityState.Unchanged;
        // EF Core now shares a mutable value between the entity and its snapshot, and would miss the next change.
        edit.Form.Converted = [.. edit.Form.Converted];
        // The application may have stored the change with its own SQL.
        return GoOnAsync(edit, isProvable: false);
    }

    private Task Detach(Edit edit)
    {
        Apply(edit);
        db.Entry(edit.Form).State = EntityState.Detached;
        forms.Remove(edit.Form);
        return GoOnAsync(null, edit.IsTraceable);
    }

    private async Task LoseConflict(Edit edit)
    {
        Expect(edit.IsTraceable ? Promise.Exact : Promise.ExactOrRefused);
        do
        {
            await ConflictAsync(edit);
            await ReloadAsync(edit.Form);
        } while (dice.OneIn(3));
        await GoOnAsync(edit, edit.IsTraceable);
    }

    private async Task WinConflict(Edit edit)
    {
        await ConflictAsync(edit);
        var stored = await db.Entry(edit.Form).GetDatabaseValuesAsync();
        db.Entry(edit.Form).Property(form => form.Version).OriginalValue = stored!.GetValue<int>(nameof(Form.Version));
        await SaveAsync();
        Confirmed.Add(edit);
    }

    private async Task ClearAndRetry(Edit edit)
    {
        do
        {
            await (dice.OneIn(2) ? ConflictAsync(edit) : FailInTransactionAsync(edit));
            edit = ClearAndLoad(edit);
        } while (dice.OneIn(3));
        // An entity raises its event again, but an Enqueue may stand before the loop.
        if (edit is { Channel: Channel.Enqueue, IsTraceable: true } && dice.OneIn(2))
        {
            Steps.Add("without Enqueue");
            Expect(Promise.ExactOrRefused);
            edit.Form.Set(edit.Field, edit.Token);
            await SaveAsync();
            return;
        }
        await Save(edit);
    }

    private async Task ClearAndFindItDone(Edit edit)
    {
        if (edit is not { Field: Field.Plain, IsTraceable: true })
            return;
        await StoreAsOtherWriterAsync(edit);
        await ConflictAsync(edit);
        ClearAndLoad(edit).Form.Remark += "!";
        await SaveAsync();
    }

    private async Task AcceptStoredValues(Edit edit)
    {
        if (edit.Field != Field.Plain)
            return;
        Expect(Promise.ExactOrRefused);
        await StoreAsOtherWriterAsync(edit);
        await ConflictAsync(edit);
        var entry = db.Entry(edit.Form);
        var stored = (await entry.GetDatabaseValuesAsync())!;
        entry.Property(form => form.Version).OriginalValue = stored.GetValue<int>(nameof(Form.Version));
        entry.Property(form => form.Plain).OriginalValue = stored.GetValue<string>(nameof(Form.Plain));
        await SaveAsync();
    }

    // The message announces a removal that never happens, so no row gets its token.
    private async Task FailRemoval(Edit edit)
    {
        Expect(Promise.ExactOrRefused);
        Form other = new();
        db.Add(other);
        await SaveAsync();
        await db.Database.ExecuteSqlAsync($"""UPDATE "Forms" SET "Version" = 100 WHERE "Id" = {other.Id}""");
        db.Remove(other);
        Send(edit with { Form = other }, new ListForm().Set(edit.Field, edit.Token));
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(SaveAsync);
        foreach (var entry in new[] { db.Entry((object)other), db.Entry((object)other.Owned) })
            entry.State = dice.OneIn(2) ? EntityState.Unchanged : EntityState.Modified;
        db.Entry(other).Property(form => form.Version).OriginalValue = 100;
        other.Remark = "archived";
        await SaveAsync();
    }

    private void FailValidation(Edit edit)
    {
        Steps.Add(nameof(FailValidation));
        Apply(Abandoned = edit);
        if (dice.OneIn(2))
            db.ChangeTracker.Clear();
    }

    private Task FailInTransactionAsync(Edit edit) =>
        db
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                await using var transaction = await db.Database.BeginTransactionAsync();
                await ConflictAsync(edit);
            });

    private Task StoreAsOtherWriterAsync(Edit edit)
    {
        StoredByOthers.Add(edit);
        return db.Database.ExecuteSqlAsync(
            $"""UPDATE "Forms" SET "Plain" = {edit.Token} WHERE "Id" = {edit.Form.Id}"""
        );
    }

    private Edit ClearAndLoad(Edit edit)
    {
        Steps.Add("clear");
        db.ChangeTracker.Clear();
        var loaded = db.Forms.Include(form => form.Children).ToDictionary(form => form.Id);
        forms = forms.ConvertAll(form => loaded[form.Id]);
        return edit with { Form = loaded[edit.Form.Id] };
    }

    private async Task FailManagedWork(Edit edit)
    {
        await Assert.ThrowsAsync<WorkFailure>(() =>
            db.ExecuteInTransactionAsync(_ =>
            {
                Apply(edit);
                throw new WorkFailure(isTransient: false);
            })
        );
        await RecoverAsync(edit, wasSaved: false);
    }

    private async Task RollBack(Edit edit)
    {
        var wasSaved = await db
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                await using var transaction = await db.Database.BeginTransactionAsync();
                return await ApplyAndPerhapsSaveAsync(edit);
            });
        await RecoverAsync(edit, wasSaved);
    }

    private Task RollBackToSavepoint(Edit edit) =>
        db
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                await using var transaction = await db.Database.BeginTransactionAsync();
                await dice.Either(() => transaction.CreateSavepoint("a"), () => transaction.CreateSavepointAsync("a"));
                var wasSaved = await ApplyAndPerhapsSaveAsync(edit);
                await dice.Either(
                    () => transaction.RollbackToSavepoint("a"),
                    () => transaction.RollbackToSavepointAsync("a")
                );
                await RecoverAsync(edit, wasSaved);
                await transaction.CommitAsync();
            });

    private async Task Retry(Edit edit)
    {
        if (edit.Field is Field.Element or Field.Child)
            Expect(Promise.ExactOrRefused);
        var failures = 1 + dice.Next(2);
        await db.ExecuteInTransactionAsync(async _ =>
        {
            Apply(edit);
            if (dice.OneIn(2))
                await SaveAsync();
            if (failures-- > 0)
                throw new WorkFailure(isTransient: true);
        });
        Confirmed.Add(edit);
    }

    private Task Dispatch(Edit edit)
    {
        if (edit.Channel == Channel.Event)
            Expect(Promise.ExactOrRefused);
        Apply(edit);
        foreach (var entry in db.ChangeTracker.Entries<Form>())
            entry.Entity.Events.Clear();
        return SaveAsync();
    }

    private async Task RaiseAfterLastSave(Edit edit)
    {
        Steps.Add(nameof(RaiseAfterLastSave));
        Expect(Promise.ExactOrRefused);
        var message = edit.Form.Set(edit.Field, edit.Token);
        await SaveAsync();
        Send(RaisedAfterLastSave = edit, message);
    }

    private async Task<bool> ApplyAndPerhapsSaveAsync(Edit edit)
    {
        Apply(edit);
        if (dice.OneIn(2))
            return false;
        await SaveAsync();
        return true;
    }

    private async Task ConflictAsync(Edit edit)
    {
        await db.Database.ExecuteSqlAsync(
            $"""UPDATE "Forms" SET "Version" = "Version" + 100 WHERE "Id" = {edit.Form.Id}"""
        );
        Apply(edit);
        try
        {
            await SaveAsync();
            Assert.Fail("A save with an old version succeeded.");
        }
        catch (DbUpdateConcurrencyException)
        {
            Steps.Add("conflict");
        }
    }

    // What a catch block does after a rollback.
    private async Task RecoverAsync(Edit edit, bool wasSaved)
    {
        switch (dice.Next(3))
        {
            case 0:
                await ReloadAsync(edit.Form);
                await GoOnAsync(edit, edit.IsTraceable);
                break;
            case 1:
                Steps.Add("overwrite");
                edit.Form.Set(edit.Field, "failed");
                await GoOnAsync(
                    null,
                    !wasSaved && edit is { IsTraceable: true, Channel: Channel.Event },
                    isOverwritten: true
                );
                break;
            default:
                await GoOnAsync(edit, isProvable: false);
                break;
        }
    }

    private async Task GoOnAsync(Edit? repeatable, bool isProvable, bool isOverwritten = false)
    {
        Expect(isProvable ? Promise.Exact : Promise.ExactOrRefused);
        if (repeatable is not null && dice.OneIn(2))
            Apply(repeatable);
        if (dice.OneIn(3))
            forms[dice.Next(forms.Count)].Remark += "!";
        if (dice.OneIn(3))
        {
            var next = NewEdit();
            // Without a reload, a changed child may be left over from the work that rolled back.
            if (isOverwritten && next.Field is Field.Owned or Field.Child)
                Expect(Promise.ExactOrRefused);
            Apply(next);
        }
        await SaveAsync();
    }

    private Edit NewEdit()
    {
        var free = forms
            .SelectMany(_ => Enum.GetValues<Field>(), (form, field) => (Form: form, Field: field))
            .Where(place => place.Field != Field.Element || place.Form is ListForm)
            .Where(place => !Edits.Exists(edit => edit.Form.Id == place.Form.Id && edit.Field == place.Field))
            .ToList();
        // Mostly the first forms, so that moves meet each other's leftovers.
        var (chosen, field) = free[dice.Next(Math.Min(free.Count, 11))];
        var channel = dice.OneIn(2) ? Channel.Event : (Channel)dice.Next(3);
        Edits.Add(
            new(chosen, field, channel, $"token{Guid.NewGuid():N}")
            {
                KeyType = (Edits.Count + (int)field) % 2 == 0 ? "form" : "case",
            }
        );
        return Edits[^1];
    }

    private void Expect(Promise weaker) => Promise = weaker > Promise ? weaker : Promise;

    private void Apply(Edit edit) => Send(edit, edit.Form.Set(edit.Field, edit.Token));

    private void Send(Edit edit, object message)
    {
        Steps.Add($"{edit}");
        if (edit.Channel == Channel.Event)
            edit.Form.Events.Add(message);
        else
            db.Enqueue(
                message,
                edit.Channel == Channel.Enqueue ? edit.Form : new AggregateKey(edit.KeyType, $"{edit.Form.Id}")
            );
    }

    private async Task ReloadAsync(Form form, EntityEntry? entry = null)
    {
        Steps.Add("reload");
        entry ??= db.Entry(form);
        await dice.Either(entry.Reload, () => entry.ReloadAsync());
        // EF Core's reload sets a complex collection to null.
        if (form is ListForm list)
            list.Elements = db.Set<ListForm>().AsNoTracking().Single(each => each.Id == form.Id).Elements;
    }

    private Task SaveAsync()
    {
        Steps.Add("save");
        return dice.Either(() => db.SaveChanges(), () => db.SaveChangesAsync());
    }
}
