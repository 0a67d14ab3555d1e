# What is installed beside the program: its manual pages and the shells' completion.
manual_pages = files('trilha.1', 'trilha-archive.1', 'trilha-audit.1', 'trilha-console.1', 'trilha-consume.1', 'trilha-consumers.1', 'trilha-dlq.1', 'trilha-doctor.1', 'trilha-errors.1', 'trilha-events.1', 'trilha-init.1',
  'trilha-kafka.1', 'trilha-keyring.1', 'trilha-log.1', 'trilha-outbox.1', 'trilha-publish.1', 'trilha-registry.1', 'trilha-restore.1', 'trilha-schema.1', 'trilha-serve.1', 'trilha-subject.1')
install_man(manual_pages)
foreach shell, place : {'bash' : ['trilha', 'bash-completion/completions'], 'zsh' : ['_trilha', 'zsh/site-functions'],
                        'fish' : ['trilha.fish', 'fish/vendor_completions.d']}
  custom_target('completion_' + shell, output : place[0], command : [exe_trilha, 'completion', shell], capture : true,
    env : {'LC_ALL' : 'C'}, install : true, install_dir : get_option('datadir') / place[1], build_by_default : true)
endforeach
